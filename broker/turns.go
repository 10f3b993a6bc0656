package broker

import (
	"context"
	"time"

	"waggle/pg"
)

// borrowAfter is how long a round waits for a connection of its own pool. Another may have to be opened first.
const borrowAfter = 5 * time.Millisecond

// turns are places for so many at a time, one at least. Whoever sends into it has one until he receives.
func turns(places int) chan struct{} { return make(chan struct{}, max(places, 1)) }

// inTurn runs what may wait for locks of a queue. Who waits for a lock holds a connection meanwhile: when somebody keeps those of a queue for
// long, who deletes it say, its calls must not take the connections of all others.
func (b *Broker) inTurn(ctx context.Context, of *activity, run func() error) error {
	return inTurns(ctx, run, of.locking, b.locking) // waiting for the queue's own takes nobody else's
}

// inTurns runs something once it has a place in each of these.
func inTurns(ctx context.Context, run func() error, all ...chan struct{}) error {
	for _, turns := range all {
		select {
		case turns <- struct{}{}:
			defer func() { <-turns }()
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return run()
}

// hasSpareConns reports whether each slot of solo and wide stands for a flush connection that no lane needs.
func (b *Broker) hasSpareConns() bool {
	return b.db.FlushConns() >= pg.FlushConnsFor(len(b.lanes)) && !b.db.Capped()
}

// onAnyConn runs a hasty bundle on a connection of its own pool or, while all are busy, on a spare one of the flushes.
func (b *Broker) onAnyConn(ctx context.Context, work *pg.Bundle, run func() error) error {
	var taken, solo, wide chan struct{}
	var overdue <-chan time.Time
	if b.hasSpareConns() {
		overdue = time.After(borrowAfter)
	}

	for taken == nil {
		select {
		case b.bundling <- struct{}{}:
			taken = b.bundling
		case solo <- struct{}{}:
			taken = solo
		case wide <- struct{}{}:
			taken = wide
		case <-overdue:
			solo, wide = b.solo, b.wide
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	defer func() { <-taken }()

	work.Borrowed = taken != b.bundling
	return run()
}
