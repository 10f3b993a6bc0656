package pop

import (
	"go.uber.org/zap"
	"golang.org/x/sync/singleflight"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/giveback"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/outcomes"
	"waggle/broker/internal/process"
	"waggle/broker/internal/quota"
	"waggle/broker/internal/tail"
	"waggle/internal/domain/tally"
	"waggle/internal/storage/objectread"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger receives warnings and errors.
	Logger *zap.Logger
	// Objects reads tiered bodies. It may be nil.
	Objects *objectread.Reader
	// Hints notifies the peers.
	Hints contract.Hints
	// Tasks runs background work.
	Tasks *process.Tasks
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Clock has the database's time.
	Clock *process.Clock
	// Touched collects the partitions whose cursors move.
	Touched *process.Touched
	// Tally counts jobs and workers by group.
	Tally *tally.Sheet
	// Spans is nil without tracing.
	Spans *process.Spans
	// Limits bounds what a tenant may create.
	Limits *quota.Limiter
	// Alarms limits repeated log lines.
	Alarms *catalog.Alarms
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Segments caches decoded segments.
	Segments *tail.Cache
	// Codec decodes and decrypts stored data.
	Codec *codec.Codec
	// Leases caches the leases that this broker has granted.
	Leases *leasecache.Cache
	// Delivery serves key and message delivery.
	Delivery *delivery.Engine
	// Dispatcher has the ready sets and the waiting pops.
	Dispatcher *dispatch.Dispatcher
	// GiveBack releases the leases that reach no consumer.
	GiveBack *giveback.Service
	// Outcomes counts dead letters and the like.
	Outcomes *outcomes.Counters
	// Acks moves cursors.
	Acks *ack.Service
	// SubscriptionMode is where a group starts if its first pop does not say.
	SubscriptionMode string
	// Timing is usually DefaultTiming().
	Timing *Timing
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// Service serves pops. It is safe for concurrent use.
type Service struct {
	db               *pg.DB
	log              *zap.Logger
	objects          *objectread.Reader
	hints            contract.Hints
	tasks            *process.Tasks
	slots            *process.Slots
	clock            *process.Clock
	touched          *process.Touched
	tally            *tally.Sheet
	spans            *process.Spans
	limits           *quota.Limiter
	alarms           *catalog.Alarms
	catalog          *catalog.Catalog
	tail             *tail.Cache
	codec            *codec.Codec
	leases           *leasecache.Cache
	delivery         *delivery.Engine
	dispatcher       *dispatch.Dispatcher
	giveBack         *giveback.Service
	outcomes         *outcomes.Counters
	acks             *ack.Service
	subscriptionMode string
	timing           *Timing

	metrics *metrics
	groups  groupFinder
	// registering lets concurrent first pops of a group share one registration.
	registering singleflight.Group
}

// New returns a service, which needs no shutdown of its own.
func New(config Config) *Service {
	return &Service{
		db:               config.DB,
		log:              config.Logger,
		objects:          config.Objects,
		hints:            config.Hints,
		tasks:            config.Tasks,
		slots:            config.Slots,
		clock:            config.Clock,
		touched:          config.Touched,
		tally:            config.Tally,
		spans:            config.Spans,
		limits:           config.Limits,
		alarms:           config.Alarms,
		catalog:          config.Catalog,
		tail:             config.Segments,
		codec:            config.Codec,
		leases:           config.Leases,
		delivery:         config.Delivery,
		dispatcher:       config.Dispatcher,
		giveBack:         config.GiveBack,
		outcomes:         config.Outcomes,
		acks:             config.Acks,
		subscriptionMode: config.SubscriptionMode,
		timing:           config.Timing,

		metrics: newMetrics(config.Metrics),
		groups:  newGroupFinder(config.DB),
	}
}
