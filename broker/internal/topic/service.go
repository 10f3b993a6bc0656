package topic

import (
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/manage"
	"waggle/broker/internal/process"
	"waggle/broker/internal/produce"
	"waggle/broker/internal/quota"
	"waggle/broker/internal/rounds"
	"waggle/broker/internal/tail"
	"waggle/broker/wireid"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// IDs converts row IDs to and from the IDs that clients see.
	IDs *wireid.Codec
	// Logger receives warnings and errors.
	Logger *zap.Logger
	// Hints notifies the peers.
	Hints contract.Hints
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Activities counts work by queue.
	Activities *process.Activities
	// Limits bounds what a tenant may create.
	Limits *quota.Limiter
	// Alarms limits repeated log lines.
	Alarms *catalog.Alarms
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Codec decodes and decrypts stored data.
	Codec *codec.Codec
	// Segments caches decoded segments.
	Segments *tail.Cache
	// Objects reads tiered bodies. It may be nil.
	Objects *objectread.Reader
	// FetchBytes bounds the memory of reads by offset.
	FetchBytes int
	// HasMesh says that peers announce their appends.
	HasMesh bool
	// Commits runs the flushes.
	Commits *commit.Service
	// Produces marks queues as topics.
	Produces *produce.Service
	// Dispatcher has the ready sets and the waiting pops.
	Dispatcher *dispatch.Dispatcher
	// Sweeper settles the open messages that have been removed.
	Sweeper *rounds.Sweeper
	// Manager changes queues.
	Manager *manage.Service
	// SafeFloor is the age from which Changed reports its safe point as degraded.
	SafeFloor time.Duration
	// Timing is usually DefaultTiming().
	Timing *Timing
}

// Service serves topics and reads by offset. It is safe for concurrent use.
type Service struct {
	db         *pg.DB
	ids        *wireid.Codec
	log        *zap.Logger
	hints      contract.Hints
	slots      *process.Slots
	activities *process.Activities
	limits     *quota.Limiter
	alarms     *catalog.Alarms
	catalog    *catalog.Catalog
	codec      *codec.Codec
	logs       *logread.Reader
	commits    *commit.Service
	produces   *produce.Service
	dispatcher *dispatch.Dispatcher
	sweeper    *rounds.Sweeper
	manage     *manage.Service
	safeFloor  time.Duration
	timing     *Timing
}

// New returns a service, which needs no shutdown of its own.
func New(config Config) *Service {
	svc := &Service{
		db:         config.DB,
		ids:        config.IDs,
		log:        config.Logger,
		hints:      config.Hints,
		slots:      config.Slots,
		activities: config.Activities,
		limits:     config.Limits,
		alarms:     config.Alarms,
		catalog:    config.Catalog,
		codec:      config.Codec,
		commits:    config.Commits,
		produces:   config.Produces,
		dispatcher: config.Dispatcher,
		sweeper:    config.Sweeper,
		manage:     config.Manager,
		safeFloor:  config.SafeFloor,
		timing:     config.Timing,
	}
	svc.logs = newLogReader(svc, config)
	return svc
}

// Logs returns the reader by offset. Pass it to Dispatcher.Start, which tells it of appends and runs its poll.
func (svc *Service) Logs() *logread.Reader { return svc.logs }
