package dispatch

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/logread"
	"waggle/broker/internal/tail"
	"waggle/internal/lib/budget"
	"waggle/pg"
)

func newLogReader(w *Dispatcher) *logread.Reader {
	interval := w.timing.MeshlessFetchPollInterval
	if w.hasMesh {
		interval = w.timing.FetchPollInterval
	}
	return logread.New(logread.Config{
		DB: w.db, Cache: w.tail, Source: logSource{w}, Memory: budget.New(int64(w.fetchBytes)),
		Objects: w.objects, PollInterval: interval, Timeout: w.timing.Database,
	})
}

// logSource is the broker as a logread.Source.
type logSource struct{ w *Dispatcher }

func (s logSource) Decode(history pg.History, queue, partition int64, stored *pg.Segment) (*tail.Entry, error) {
	return s.w.codec.DecodeByID(history, queue, partition, stored)
}

func (s logSource) PartitionID(name pg.LogName) int64 {
	q := s.w.catalog.Cached(catalog.QueueKey{Tenant: name.Tenant, Name: name.Queue})
	if q == nil {
		return 0
	}
	if p := s.w.catalog.CachedPartition(catalog.PartitionKey{QueueID: q.ID, Name: name.Partition}); p != nil {
		return p.ID
	}
	return 0
}

func (s logSource) Interested(tenant uuid.UUID, queue string) {
	s.w.interested(catalog.QueueKey{Tenant: tenant, Name: queue})
}

func (s logSource) Wait(wanted time.Duration) (time.Duration, <-chan struct{}) {
	if s.w.Draining() {
		return min(wanted, s.w.timing.DrainingWait), nil
	}
	return wanted, s.w.drained
}
