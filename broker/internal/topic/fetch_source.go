package topic

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/tail"
	"waggle/internal/lib/budget"
	"waggle/pg"
)

func newLogReader(svc *Service, config Config) *logread.Reader {
	interval := svc.timing.MeshlessFetchPollInterval
	if config.HasMesh {
		interval = svc.timing.FetchPollInterval
	}
	return logread.New(logread.Config{
		DB: svc.db, Cache: config.Segments, Source: logSource{svc}, Memory: budget.New(int64(config.FetchBytes)),
		Objects: config.Objects, PollInterval: interval, Timeout: svc.timing.Database,
	})
}

// logSource is the broker as a logread.Source.
type logSource struct{ svc *Service }

func (s logSource) Decode(history pg.History, queue, partition int64, stored *pg.Segment) (*tail.Entry, error) {
	return s.svc.codec.DecodeByID(history, queue, partition, stored)
}

func (s logSource) PartitionID(name pg.LogName) int64 {
	q := s.svc.catalog.Cached(catalog.QueueKey{Tenant: name.Tenant, Name: name.Queue})
	if q == nil {
		return 0
	}
	if p := s.svc.catalog.CachedPartition(catalog.PartitionKey{QueueID: q.ID, Name: name.Partition}); p != nil {
		return p.ID
	}
	return 0
}

func (s logSource) Interested(tenant uuid.UUID, queue string) {
	s.svc.dispatcher.Wakes().Interested(catalog.QueueKey{Tenant: tenant, Name: queue})
}

func (s logSource) Wait(wanted time.Duration) (time.Duration, <-chan struct{}) {
	return s.svc.dispatcher.LimitWait(wanted)
}
