package sqs

import (
	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/manage"
	"waggle/broker/internal/pop"
	"waggle/broker/internal/process"
	"waggle/broker/internal/quota"
	"waggle/broker/internal/txn"
	"waggle/broker/seal"
	"waggle/broker/wireid"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// IDs converts row IDs to and from the IDs that clients see.
	IDs *wireid.Codec
	// Keys may be nil.
	Keys *seal.Keyring
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Tally counts jobs and workers by group.
	Tally *tally.Sheet
	// Limits bounds what a tenant may create.
	Limits *quota.Limiter
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Delivery serves key and message delivery.
	Delivery *delivery.Engine
	// Commits runs the flushes.
	Commits *commit.Service
	// Dispatcher has the ready sets and the waiting pops.
	Dispatcher *dispatch.Dispatcher
	// Acks moves cursors.
	Acks *ack.Service
	// Pops registers groups and delivers messages.
	Pops *pop.Service
	// Transactions commits bundles.
	Transactions *txn.Service
	// Manager changes queues.
	Manager *manage.Service
	// Timing is usually DefaultTiming().
	Timing *Timing
}

// Service serves the SQS front end. It is safe for concurrent use.
type Service struct {
	db           *pg.DB
	ids          *wireid.Codec
	keys         *seal.Keyring
	slots        *process.Slots
	tally        *tally.Sheet
	limits       *quota.Limiter
	catalog      *catalog.Catalog
	delivery     *delivery.Engine
	commits      *commit.Service
	dispatcher   *dispatch.Dispatcher
	acks         *ack.Service
	pops         *pop.Service
	transactions *txn.Service
	manage       *manage.Service
	timing       *Timing
}

// New returns a service, which needs no shutdown of its own.
func New(config Config) *Service {
	return &Service{
		db:           config.DB,
		ids:          config.IDs,
		keys:         config.Keys,
		slots:        config.Slots,
		tally:        config.Tally,
		limits:       config.Limits,
		catalog:      config.Catalog,
		delivery:     config.Delivery,
		commits:      config.Commits,
		dispatcher:   config.Dispatcher,
		acks:         config.Acks,
		pops:         config.Pops,
		transactions: config.Transactions,
		manage:       config.Manager,
		timing:       config.Timing,
	}
}
