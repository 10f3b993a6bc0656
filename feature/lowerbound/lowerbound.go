// Package lowerbound tells the polls of timers and schedules where to start in an index on time. While a snapshot is
// held, such an index begins with every row that was deleted since, and a poll from the start would read them all.
//
// The rows carry a time that is not before the start of the transaction that wrote them. The proof is that of the safe
// point in package pg: a transaction that a sample of pg_locks lacks has either ended, so that the next poll sees its
// rows, or begins later. Unlike segments, these rows get their time before their table is locked, so the sample covers
// all transactions in the database.
//
//   - An open transaction holds the bound at the last sample that lacked it.
//   - A long one, such as a backup, stops holding it. When it has ended, one poll goes back to that sample.
//   - A new history of the database, or a step back of its clock, removes the bound.
//   - Once a second, a poll reaches a second further back. That covers smaller corrections of the clock, and the gap
//     between a transaction's timestamp and its entry in pg_locks.
//   - Now and then a poll has no bound. It finds rows that were edited by hand.
package lowerbound

import (
	"context"
	"time"

	"waggle/feature/lowerbound/store"
	"waggle/pg"
)

const (
	// Every poll starts narrowMargin before the proven time, and one per recheckEvery starts wideMargin before it.
	narrowMargin, wideMargin, recheckEvery = 50 * time.Millisecond, time.Second, time.Second
	// A sample is taken after sampleWork polls and rows, but at most once per sampleEvery.
	sampleWork, sampleEvery = 32, 100 * time.Millisecond
	// A transaction holds the bound for writerHold if it has the locks of a writer, and otherwise for readerHold.
	writerHold, readerHold = 30 * time.Second, time.Second
	// A poll without a bound is repeated after rescanFactor times its duration, within these limits.
	rescanFactor, minRescan, maxRescan = 10_000, time.Minute, time.Hour
)

// Poll reads the rows whose time is since or later, or all if since is zero. It returns the database's time, and the
// number of rows that are due. The caller must keep track of due rows that it leaves in the table.
type Poll func(since time.Time) (now time.Time, rows int, err error)

// Bound is the state of one polling loop. The zero value is ready for use by one goroutine.
type Bound struct {
	history pg.History
	open    map[string]transaction
	// work counts the polls and rows since the last sample.
	work int

	// These times are the database's. since is the bound of the next poll, and proven that of the polls after it.
	since, proven, recheckSince time.Time
	lastSample, lastPoll        time.Time

	// These times are the broker's.
	sampledAt, polledAt, recheckAt, rescanAt time.Time
}

// transaction began after one sample, and was first listed by the next.
type transaction struct{ after, listed time.Time }

// Earlier returns the earlier of two times.
func Earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// Run polls from the bound, and advances it. If the bound turns out to be invalid, Run polls again without one.
func (b *Bound) Run(ctx context.Context, db *pg.DB, poll Poll) error {
	if b.needsSample() {
		sample, err := store.OpenTransactions(ctx, db)
		if err != nil {
			return err
		}
		b.add(sample)
	}

	history := db.History()
	sent := time.Now()
	since := b.start(sent)
	now, rows, err := poll(since)
	if since.IsZero() { // also after an error, so that a rescan that times out does not stop all polls
		b.rescanAt = time.Now().Add(min(max(rescanFactor*time.Since(sent), minRescan), maxRescan))
	}
	if err != nil {
		return err
	}

	if db.History() != b.history || b.steppedBack(now, sent) {
		*b = Bound{history: history}
		if !since.IsZero() {
			return b.Run(ctx, db, poll)
		}
	}

	b.since = b.proven
	b.work += 1 + rows
	b.lastPoll, b.polledAt = now, time.Now()
	if !sent.Before(b.recheckAt) || since.IsZero() {
		b.recheckSince = before(b.proven, wideMargin)
		b.recheckAt = sent.Add(recheckEvery)
	}
	return nil
}

func (b *Bound) needsSample() bool {
	age := time.Since(b.sampledAt)
	return b.work >= sampleWork && age >= sampleEvery || len(b.open) > 0 && age >= recheckEvery
}

// add computes the bound that holds once a poll has followed the sample.
func (b *Bound) add(sample store.Sample) {
	for id, t := range b.open {
		if _, isOpen := sample.Open[id]; !isOpen && t.after.Before(b.since) {
			b.since = before(t.after, wideMargin)
		}
	}

	b.proven = sample.At
	open := make(map[string]transaction, len(sample.Open))
	for id, writes := range sample.Open {
		t, known := b.open[id]
		if !known {
			t = transaction{after: b.lastSample, listed: sample.At}
		}
		open[id] = t

		age := sample.At.Sub(t.listed)
		if age < readerHold || writes && age < writerHold {
			b.proven = Earlier(b.proven, t.after)
		}
	}

	b.open = open
	b.work = 0
	b.lastSample, b.sampledAt = sample.At, time.Now()
}

// start returns the bound of a poll that is sent at that time.
func (b *Bound) start(sent time.Time) time.Time {
	since := before(b.since, narrowMargin)
	switch {
	case !sent.Before(b.rescanAt):
		return time.Time{}
	case !sent.Before(b.recheckAt):
		return Earlier(since, b.recheckSince)
	}
	return since
}

// steppedBack reports whether the database's clock has lost more than rechecks are sure to cover.
func (b *Bound) steppedBack(now, sent time.Time) bool {
	expected := b.lastPoll.Add(sent.Sub(b.polledAt))
	return now.Before(b.lastSample) || expected.Sub(now) > wideMargin/2
}

// before subtracts a margin from a time that is not zero.
func before(t time.Time, margin time.Duration) time.Time {
	if t.IsZero() {
		return t
	}
	return t.Add(-margin)
}
