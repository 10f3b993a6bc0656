package broker

import (
	"time"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/codec"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/process"
	"waggle/broker/internal/producer"
	"waggle/pg"
)

// produceConfig has the dependencies of a Service. All are required unless their comment says otherwise.
type produceConfig struct {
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
	// Timing is usually defaultProduceTiming().
	Timing *produceTiming
	// Tasks runs EvictIdle.
	Tasks *process.Tasks
}

type produceService struct {
	db      *pg.DB
	slots   *process.Slots
	catalog *catalog.Catalog
	codec   *codec.Codec
	commits *commit.Service
	timing  *produceTiming

	// producers caches the last batches of idempotent producers.
	producers *producer.Cache
}

// newProduceComponent returns a service with an empty cache of producers.
func newProduceComponent(config produceConfig) *produceService {
	svc := &produceService{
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
func (svc *produceService) EvictIdle(now time.Time) {
	const statesPerRound = 1024
	svc.producers.Trim(now, statesPerRound)
}
