package outbox

import (
	"context"
	"slices"
	"time"

	"waggle/internal/outbox/store"
	"waggle/pg"
)

const (
	// rescanEvery finds rows that were made pending again, and retries topics that were locked.
	rescanEvery = 5 * time.Second
	// proveEvery is the number of rows between two attempts to raise the bound.
	proveEvery = 1000
)

// scan keeps a lower bound for polls, so that they do not cross the dead rows that an old snapshot keeps. A transaction that can still
// commit a sequence below one already seen was a writer when that was seen. Once those writers have ended, the sequence is proven.
type scan struct {
	from, proven, candidate int64
	writers                 []string
	unproven                int
	since, rescanned        time.Time
	history                 pg.History
	lockedTopics            []string
}

func (s *scan) next(ctx context.Context, table store.Table) ([]*store.Row, error) {
	if time.Since(s.rescanned) > rescanEvery {
		s.from, s.lockedTopics, s.rescanned = 0, nil, time.Now()
	}
	rows, err := table.Pending(ctx, s.from, s.since, s.lockedTopics)
	if history := table.DB.History(); history != s.history { // a failover can reuse sequence numbers
		*s = scan{history: history}
		return nil, err
	}
	if err != nil || len(rows) == 0 {
		s.from = s.proven + 1
		return nil, err
	}
	s.from, s.since = min(rows[0].Sequence, s.proven+1), rows[0].ReadAt
	if s.unproven += len(rows); s.unproven >= proveEvery {
		s.unproven = 0
		err = s.prove(ctx, table, rows[len(rows)-1].Sequence)
	}
	return rows, err
}

func (s *scan) prove(ctx context.Context, table store.Table, seen int64) error {
	writers, err := table.Writers(ctx)
	if err == nil && !slices.ContainsFunc(writers, func(w string) bool { return slices.Contains(s.writers, w) }) {
		s.proven, s.candidate, s.writers = s.candidate, seen, writers
	}
	return err
}
