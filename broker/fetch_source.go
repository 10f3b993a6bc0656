package broker

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/logread"
	"waggle/broker/internal/tail"
	"waggle/internal/lib/budget"
	"waggle/pg"
)

// Waiting fetches share a poll at one of these intervals. Both are below the 500 ms that Kafka clients wait by default,
// so an idle consumer needs no statement of its own.
const (
	logPollWithoutHints = 100 * time.Millisecond
	logPollWithHints    = 400 * time.Millisecond
)

func newLogReader(b *Broker) *logread.Reader {
	interval := logPollWithoutHints
	if b.hasMesh() {
		interval = logPollWithHints
	}
	return logread.New(logread.Config{
		DB: b.db, Cache: b.tail, Source: logSource{b}, Memory: budget.New(int64(b.config.FetchBytes)),
		Objects: b.config.Objects, PollInterval: interval, Timeout: dbTimeout,
	})
}

// logSource is the broker as a logread.Source.
type logSource struct{ b *Broker }

func (s logSource) Decode(history pg.History, queue, partition int64, stored *pg.Segment) (*tail.Entry, error) {
	return s.b.decode(history, queue, partition, stored)
}

func (s logSource) PartitionID(name pg.LogName) int64 {
	q := s.b.catalog.cached(queueKey{name.Tenant, name.Queue})
	if q == nil {
		return 0
	}
	if p := s.b.catalog.cachedPartition(partitionKey{q.id, name.Partition}); p != nil {
		return p.id
	}
	return 0
}

func (s logSource) Interested(tenant uuid.UUID, queue string) {
	s.b.interested(queueKey{tenant, queue})
}

func (s logSource) Wait(wanted time.Duration) (time.Duration, <-chan struct{}) {
	if s.b.watch.isDraining() {
		return min(wanted, drainingWait), nil
	}
	return wanted, s.b.watch.drained
}
