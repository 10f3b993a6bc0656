package commit

import (
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/collect"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
	"waggle/broker/internal/tail"
	"waggle/broker/seal"
	"waggle/internal/lib/budget"
	"waggle/internal/storage/objectref"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger receives warnings and errors.
	Logger *zap.Logger
	// Keys may be nil.
	Keys *seal.Keyring
	// Hints notifies the peers.
	Hints contract.Hints
	// Tasks runs background work.
	Tasks *process.Tasks
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Clock has the database's time.
	Clock *process.Clock
	// Activities counts work by queue.
	Activities *process.Activities
	// Spans is nil without tracing.
	Spans *process.Spans
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Segments caches decoded segments.
	Segments *tail.Cache
	// Codec decodes and decrypts stored data.
	Codec *codec.Codec
	// Dispatcher supplies claims, and hears of appends.
	Dispatcher Dispatcher
	// Uploader serves queues with storage=direct. With nil, their bodies go to the database.
	Uploader objectref.Uploader
	// PushesFailFast ends pushes as soon as the database is known to be down.
	PushesFailFast bool
	// FloorRaised is nil, or is called when the database refuses this build as too old.
	FloorRaised func()
	// WakePushed replaces Hints.Wake and WakeTraced after an append, unless it is nil.
	WakePushed func(contract.PushWake)
	// WakeTraced replaces Hints.Wake after a traced push, unless it is nil.
	WakeTraced func(tenant uuid.UUID, queue, partition string, push contract.TracedPush)
	// Timing is usually DefaultTiming().
	Timing *Timing
	// Metrics registers the package's metrics.
	Metrics process.Metrics
	// Lanes is the number of lanes for appends and acks, at least 1.
	Lanes int
	// DedupBytes bounds the deduplication windows of all lanes.
	DedupBytes int
	// PushBytes is the admission capacity: the size of the pushes that may wait for their commit.
	PushBytes int
}

// Service runs the lanes of one broker. It is safe for concurrent use.
type Service struct {
	db             *pg.DB
	log            *zap.Logger
	keys           *seal.Keyring
	hints          contract.Hints
	tasks          *process.Tasks
	slots          *process.Slots
	clock          *process.Clock
	activities     *process.Activities
	spans          *process.Spans
	catalog        *catalog.Catalog
	tail           *tail.Cache
	codec          *codec.Codec
	dispatcher     Dispatcher
	uploader       objectref.Uploader
	pushesFailFast bool
	floorRaised    func()
	wakePushed     func(contract.PushWake)
	wakeTraced     func(tenant uuid.UUID, queue, partition string, push contract.TracedPush)
	timing         *Timing

	metrics *metrics
	lanes   []*lane
	// claims is the lane that carries only claims, so they never wait for the durable commit of appends and acks.
	claims *lane
	// collector holds the batches of direct queues until they are uploaded.
	collector *collect.Collector[*Batch]
	pressure  pressure

	// room bounds the pushed bytes that wait for their commit.
	room *budget.Budget
	// hydrating lets one deduplication window load at a time, because polls use the same connections.
	hydrating chan struct{}
}

// New starts the lanes. To end them, cancel Config.Tasks and call Stop.
func New(config Config) *Service {
	svc := &Service{
		db:             config.DB,
		log:            config.Logger,
		keys:           config.Keys,
		hints:          config.Hints,
		tasks:          config.Tasks,
		slots:          config.Slots,
		clock:          config.Clock,
		activities:     config.Activities,
		spans:          config.Spans,
		catalog:        config.Catalog,
		tail:           config.Segments,
		codec:          config.Codec,
		dispatcher:     config.Dispatcher,
		uploader:       config.Uploader,
		pushesFailFast: config.PushesFailFast,
		floorRaised:    config.FloorRaised,
		wakePushed:     config.WakePushed,
		wakeTraced:     config.WakeTraced,
		timing:         config.Timing,

		metrics:   newMetrics(config.Metrics),
		room:      budget.New(int64(config.PushBytes)),
		hydrating: make(chan struct{}, 1),
	}
	for range config.Lanes {
		svc.lanes = append(svc.lanes, newLane(svc, config.DedupBytes/config.Lanes))
	}
	svc.claims = newLane(svc, 0)
	svc.collector = svc.newCollector(config.PushBytes)
	config.Metrics.Gauge("dedup_window_bytes", "Size of the deduplication cache in bytes.", svc.windowBytes)

	svc.tasks.Go(svc.claims.run)
	for _, l := range svc.lanes {
		svc.tasks.Go(l.run)
	}
	svc.tasks.Every(svc.timing.EvictInterval, func(time.Time) { svc.EvictIdle() })
	return svc
}

// Stop makes the lanes flush what is queued and end. Later work fails with contract.ErrClosed.
func (svc *Service) Stop() {
	svc.collector.Stop()
	for _, l := range svc.lanes {
		l.stop()
	}
	svc.claims.stop()
}

// Reset invalidates all deduplication windows, after the database's history has changed.
func (svc *Service) Reset() {
	for _, l := range svc.lanes {
		l.forget()
	}
}

// AdmittedBytes returns how much of Config.PushBytes is in use.
func (svc *Service) AdmittedBytes() int64 { return svc.room.Used() }

func (svc *Service) windowBytes() int {
	var bytes int64
	for _, l := range svc.lanes {
		bytes += l.bytes.Load()
	}
	return int(bytes)
}
