package produce

import (
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/process"
	"waggle/broker/internal/producer"
	"waggle/pg"
)

// Config has the dependencies of a Service. All are required unless their comment says otherwise.
type Config struct {
	// DB is the broker's database.
	DB *pg.DB
	// Slots bounds the use of connections.
	Slots *process.Slots
	// Catalog finds queues and partitions.
	Catalog *catalog.Catalog
	// Codec decodes and decrypts stored data.
	Codec *codec.Codec
	// Commits runs the flushes.
	Commits *commit.Service
	// Timing is usually DefaultTiming().
	Timing *Timing
	// Tasks runs EvictIdle.
	Tasks *process.Tasks
}

// Service appends the record batches of Kafka producers. It is safe for concurrent use.
type Service struct {
	db      *pg.DB
	slots   *process.Slots
	catalog *catalog.Catalog
	codec   *codec.Codec
	commits *commit.Service
	timing  *Timing

	// producers caches the last batches of idempotent producers.
	producers *producer.Cache
}

// New returns a service with an empty cache of producers.
func New(config Config) *Service {
	svc := &Service{
		db:      config.DB,
		slots:   config.Slots,
		catalog: config.Catalog,
		codec:   config.Codec,
		commits: config.Commits,
		timing:  config.Timing,

		producers: producer.NewCache(producerCacheBytes),
	}
	config.Tasks.Every(svc.timing.EvictInterval, svc.EvictIdle)
	return svc
}

// EvictIdle runs one round of evicting unused producer states.
func (svc *Service) EvictIdle(now time.Time) {
	const statesPerRound = 8192
	svc.producers.Trim(now, statesPerRound)
}
