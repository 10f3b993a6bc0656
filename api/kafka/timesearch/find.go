// Package timesearch finds records by the timestamps that Kafka consumers see: the producer's, or else the time of the
// append. Those can be in any order.
//
// A search narrows in three steps: blocks, segments, records. An append stores the highest timestamp of its segment.
// Searches store that of each block of segments that they pass, so appends maintain no index. Both are upper bounds,
// which stay true when records are removed. Only a decoded record is ever an answer.
//
// Segments from before migration 24 have no maximum, and are decoded. Their blocks are also bounded in bytes. A search
// that runs out of time keeps its blocks, so the client's retry continues where it stopped.
package timesearch

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"waggle/broker"
	"waggle/feature"
	"waggle/pg"
)

// Highest is a Query timestamp that asks for the first record with the highest timestamp. The value is Kafka's.
const Highest = -3

const (
	// timeout bounds a call of Find. It is below the request timeouts of clients.
	timeout = 8 * time.Second
	// concurrency is the number of partitions that it searches at once.
	concurrency = 2
)

// Query asks for the first retained record of a partition whose timestamp is at or after the given one.
type Query struct {
	broker.TopicPartition
	// Timestamp is in Unix milliseconds, or Highest.
	Timestamp int64
}

// Record is what a search has found.
type Record struct {
	// Offset and Timestamp are as Fetch shows them.
	Offset, Timestamp int64
	// AppendedAt is when the record was stored.
	AppendedAt time.Time
}

// Result answers a Query.
type Result struct {
	// Record is nil if none qualifies.
	Record *Record
	// Err is one of a broker.TopicLog, or a temporary failure. Record is then meaningless.
	Err error
}

// Find answers each query at the same index.
func Find(ctx context.Context, env feature.Env, tenant uuid.UUID, queries []Query) ([]Result, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), timeout)
	defer cancel()

	names := make([]pg.LogName, len(queries))
	for i, query := range queries {
		names[i] = pg.LogName{Tenant: tenant, Queue: query.Topic, Partition: strconv.Itoa(query.Partition)}
	}
	states, err := env.DB.LogEnds(ctx, names)
	if err != nil {
		return nil, fmt.Errorf("read the ends of logs: %w", err)
	}

	results := make([]Result, len(queries))
	var running errgroup.Group
	running.SetLimit(concurrency)
	for i, query := range queries {
		running.Go(func() error {
			log := &partitionLog{env: env, tenant: tenant, name: query.TopicPartition, LogState: states[i]}
			s := search{log: log, timestamp: query.Timestamp}
			err := s.run(ctx)
			results[i] = Result{Record: s.best, Err: err}
			return nil
		})
	}
	return results, running.Wait()
}
