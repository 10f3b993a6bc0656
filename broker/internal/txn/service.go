package txn

import (
	"go.uber.org/zap"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/process"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Logger receives warnings and errors.
	Logger *zap.Logger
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
	// Codec decodes and decrypts stored data.
	Codec *codec.Codec
	// Delivery serves key and message delivery.
	Delivery *delivery.Engine
	// Commits runs the flushes.
	Commits *commit.Service
	// Acks moves cursors.
	Acks *ack.Service
	// FloorRaised is nil, or is called when the database refuses this build as too old.
	FloorRaised func()
	// Timing is usually DefaultTiming().
	Timing *Timing
	// Metrics registers the package's metrics.
	Metrics process.Metrics
}

// Service commits transactions. It is safe for concurrent use.
type Service struct {
	db          *pg.DB
	log         *zap.Logger
	slots       *process.Slots
	clock       *process.Clock
	activities  *process.Activities
	spans       *process.Spans
	catalog     *catalog.Catalog
	codec       *codec.Codec
	delivery    *delivery.Engine
	commits     *commit.Service
	acks        *ack.Service
	floorRaised func()
	timing      *Timing

	metrics *metrics
}

// New returns a service, which needs no shutdown of its own.
func New(config Config) *Service {
	return &Service{
		db:          config.DB,
		log:         config.Logger,
		slots:       config.Slots,
		clock:       config.Clock,
		activities:  config.Activities,
		spans:       config.Spans,
		catalog:     config.Catalog,
		codec:       config.Codec,
		delivery:    config.Delivery,
		commits:     config.Commits,
		acks:        config.Acks,
		floorRaised: config.FloorRaised,
		timing:      config.Timing,

		metrics: newMetrics(config.Metrics),
	}
}
