// Package changefeed tells a broker which queues have changed, at a cost that does not depend on the others.
//
// # Notices
//
// A statement writes a notice if it creates or deletes a queue, raises a queue's version or a group's generation,
// deletes a group or a partition, adds replays, or raises the start of a log. A notice is a row of waggle.setting.
// Its name holds the transaction's ID and the queue's:
//
//	insert into waggle.setting (name, value)
//	select format('change:%20s:%s', pg_current_xact_id(), queue_id), 'null' from changed on conflict do nothing
//
// Writers never wait for each other, because no two transactions use the same name. Appends, claims and acks write no
// notice. Appends are found by the times of their segments.
//
// # Reading
//
// A [Feed] keeps the snapshot of its last read, and asks for the transactions that were open then or began later. It
// therefore sees each notice once, however late it commits, and passes no deleted one.
//
// It reports that anything may have changed on its first read, in a new history of the database, and after a pause in
// which the [Cleaner] may have deleted notices.
package changefeed

import (
	"context"
	"time"

	"waggle/pg"
	"waggle/pg/changefeed/store"
)

// maxPause is the longest time between two reads in which no notice can be missed.
const maxPause = time.Minute

// Changes names the queues that may have changed.
type Changes struct {
	// All says that any queue may have.
	All bool
	// Queues holds their row IDs otherwise.
	Queues map[int64]bool
	// OnlyAppends says that nothing has happened which needs a notice.
	OnlyAppends bool
}

// Has reports whether the queue may have changed.
func (c Changes) Has(queue int64) bool { return c.All || c.Queues[queue] }

// Feed is one reader's position among the notices. The zero value is ready. It is not safe for concurrent use.
type Feed struct {
	// snapshot is nil before the first read.
	snapshot *string
	history  pg.History
	readAt   time.Time
}

// Read returns the queues with notices since the last successful read.
func (f *Feed) Read(ctx context.Context, db *pg.DB) (Changes, error) {
	return f.ReadWithAppends(ctx, db, time.Time{}, 0)
}

// ReadWithAppends is Read, and adds the queues with appends since a safe point. If there are maxSegments of those
// appends or more, or the clock was set back behind that point, it reports all queues.
func (f *Feed) ReadWithAppends(ctx context.Context, db *pg.DB, since time.Time, maxSegments int) (Changes, error) {
	ctx = pg.OneHistory(ctx)
	began := time.Now()
	found, err := store.Read(ctx, db, f.snapshot, since, maxSegments)
	if err != nil {
		return Changes{}, err
	}

	lastRead := f.readAt
	continues := f.snapshot != nil && f.history == pg.HistoryOf(ctx) && time.Since(lastRead) < maxPause
	*f = Feed{snapshot: &found.Snapshot, history: pg.HistoryOf(ctx), readAt: began}
	if !continues {
		return Changes{All: true}, nil
	}

	changes := Changes{Queues: map[int64]bool{}, OnlyAppends: len(found.Noticed) == 0}
	// After a step back, the clock has shown nothing earlier than this since the last read.
	earliest := found.Now.Add(-time.Since(lastRead))
	changes.All = maxSegments > 0 && found.Segments == maxSegments || earliest.Before(since)
	for _, queue := range append(found.Noticed, found.Appended...) {
		changes.Queues[queue] = true
	}
	return changes, nil
}
