// Package groupstats stores and reads the recent activity of consumer groups: completed, failed and retried jobs, their
// duration, and the connected workers.
//
// Each broker counts on a tally.Sheet, and adds it to rows that all brokers share, in one transaction per interval.
// The figures are statistics, not a ledger: a broker that is killed loses its last interval.
package groupstats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature/groupstats/store"
	"waggle/feature/idle"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// Flush stores what the sheet has collected, and sends nothing if that is nothing. It is called once per interval.
// After a failure, the counts stay on the sheet. The recorder takes over the workers that stay connected.
func Flush(ctx context.Context, db *pg.DB, sheet *tally.Sheet, recorder *idle.Recorder) error {
	ctx = pg.InHistory(ctx, db.CurrentHistory())
	batch := sheet.Take()

	members, err := store.KafkaMembers(ctx, db, batch.Kafka)
	if err == nil {
		sightings := recorder.Workers(ctx, append(members, batch.Sightings...))
		err = store.Write(ctx, db, batch.Counts, sightings, recorder.Interval+idle.Grace)
	}
	giveBack(ctx, db, sheet, batch.Counts, err)
	if err == nil && batch.Dropped > 0 {
		return fmt.Errorf("%d updates did not fit in memory; lower --metrics-flush, or add brokers", batch.Dropped)
	}
	return err
}

// FlushCounts is Flush without the workers, and can be called at any time.
func FlushCounts(ctx context.Context, db *pg.DB, sheet *tally.Sheet) error {
	ctx = pg.InHistory(ctx, db.CurrentHistory())
	counts := sheet.TakeCounts()

	err := store.Write(ctx, db, counts, nil, 0)
	giveBack(ctx, db, sheet, counts, err)
	return err
}

// giveBack returns counts to the sheet if their write is known to have failed.
func giveBack(ctx context.Context, db *pg.DB, sheet *tally.Sheet, counts map[tally.Group]*tally.Counts, err error) {
	if err == nil || !db.IsCurrent(pg.HistoryOf(ctx)) || errors.Is(err, pg.ErrUnknownOutcome) {
		return
	}
	for group, unstored := range counts {
		sheet.Add(group, *unstored)
	}
}

// Expire is a batch of the leader's job. It deletes old activity, which includes that of deleted queues.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	return store.Expire(ctx, fenced, FineSpan+time.Hour, MaxSpan+24*time.Hour)
}
