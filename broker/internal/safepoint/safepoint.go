// Package safepoint tells a broker's polls how far back they must scan. The safe point is a time before which no append
// can still become visible; package pg computes it. Two things can put an append behind it all the same: a clock that
// is set back, which a [Reader] detects, and a very long transaction, which [LateWriters] tracks. After either, the
// ready sets must reload. Neither type is safe for concurrent use.
package safepoint

import (
	"context"
	"slices"
	"time"

	"waggle/pg"
)

// clockTolerance is the largest correction of the database's clock that does not count as setting it back.
const clockTolerance = 100 * time.Millisecond

// Reader reads the safe point at intervals.
type Reader struct {
	db                  *pg.DB
	interval, lateAfter time.Duration

	// at is the time of the last read, and server what the database's clock showed.
	at, server time.Time
	setBack    bool
	due        bool
}

// NewReader returns a reader whose safe points leave out the transactions that are older than lateAfter.
func NewReader(db *pg.DB, interval, lateAfter time.Duration) *Reader {
	return &Reader{db: db, interval: interval, lateAfter: lateAfter}
}

// Read returns the safe point, or the zero value if the last one is recent.
func (r *Reader) Read(ctx context.Context) (pg.PollPoint, error) {
	began := time.Now()
	if began.Sub(r.at) < r.interval && !r.due {
		return pg.PollPoint{}, nil
	}
	safe, err := r.db.PollPoint(ctx, r.lateAfter)
	if err != nil {
		return safe, err
	}

	if !r.at.IsZero() && safe.Now.Sub(r.server) < began.Sub(r.at)-clockTolerance {
		r.setBack = true
	}
	r.at, r.server, r.due = time.Now(), safe.Now, false
	return safe, nil
}

// Expire makes the next Read query the database.
func (r *Reader) Expire() { r.due = true }

// TakeSetBack reports whether Read has found the clock set back since the last call.
func (r *Reader) TakeSetBack() bool {
	setBack := r.setBack
	r.setBack = false
	return setBack
}

// LateWriters are the open transactions whose segments polls would miss. The ready sets reload when one of them ends.
type LateWriters []string

// Update records the writers that a read found open, and reports whether any of those known before the read has ended.
// Writers recorded during the read are kept.
func (l *LateWriters) Update(before, open []string) (ended bool) {
	gone := func(id string) bool { return slices.Contains(before, id) && !slices.Contains(open, id) }
	all := append(slices.DeleteFunc(*l, gone), open...)
	slices.Sort(all)
	*l = slices.Compact(all)
	return slices.ContainsFunc(before, gone)
}
