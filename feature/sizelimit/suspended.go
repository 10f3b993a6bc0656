package sizelimit

import (
	"context"
	"fmt"

	"waggle/feature/sizelimit/store"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// A suspended job has a copy of its payload, which outlasts its message. A running total would cost every suspension
// and every ending a write, so the leader adds up the copies of limited queues instead, a page of each at every step.

const (
	// suspendedPerStep is shared among the counts that begin in a step, and again among those that continue.
	suspendedPerStep = 20_000
	minSuspendedPage = 20
)

// tally is a count that has not reached the last job of its queue.
type tally struct {
	after store.Position
	bytes int64
}

// countSuspended advances the count of each queue, and returns the queues whose size has changed. An unfinished count
// can only raise a size.
func (s *Service) countSuspended(ctx context.Context, fenced *pg.Fenced, queues []int64) (changed []int64, _ error) {
	var unfinished map[int64]tally
	if last := s.tallies.Swap(nil); last != nil {
		unfinished = *last
	}
	if len(queues) == 0 || !s.env.DB.HasStep(migration.DeclaredSchedules) {
		return nil, nil
	}

	queries := nextPages(queues, unfinished)
	pages, err := store.ReadSuspended(ctx, s.env.DB, queries)
	if err != nil {
		return nil, fmt.Errorf("count suspended jobs: %w", err)
	}

	var sizes []int64
	continued := map[int64]tally{}
	for i, page := range pages {
		queue := queues[i]
		size := unfinished[queue].bytes + page.Bytes
		if page.Rows == queries[i].Limit {
			continued[queue] = tally{after: page.Position, bytes: size}
			size = max(size, page.StoredBytes)
		}
		if size != page.StoredBytes {
			changed = append(changed, queue)
			sizes = append(sizes, size)
		}
	}
	s.tallies.Store(&continued)

	if len(changed) == 0 {
		return nil, nil
	}
	if err := store.WriteSuspended(ctx, fenced, changed, sizes); err != nil {
		return nil, fmt.Errorf("store the size of suspended jobs: %w", err)
	}
	return changed, nil
}

func nextPages(queues []int64, unfinished map[int64]tally) []store.SuspendedQuery {
	queries := make([]store.SuspendedQuery, len(queues))
	for i, queue := range queues {
		shares := len(queues)
		count, continues := unfinished[queue]
		if continues {
			shares = len(unfinished)
		}
		limit := max(suspendedPerStep/shares, minSuspendedPage)
		queries[i] = store.SuspendedQuery{Queue: queue, After: count.after, Limit: limit}
	}
	return queries
}
