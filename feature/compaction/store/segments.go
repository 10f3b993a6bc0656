package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// Removal is a segment with records that wait for removal.
type Removal struct {
	Header
	// Positions is the stored form of Lows and Highs, by which Rewrite recognizes that none were added.
	Positions string
	// The records at the positions from Lows[i] up to, but not including, Highs[i] are to be removed.
	Lows, Highs []int
}

// DueRemovals returns up to limit removals that have waited since before a time, oldest first.
func DueRemovals(ctx context.Context, db *pg.DB, index int64, before time.Time, limit int) ([]Removal, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Removal], sql("due_removals"), index, before, limit)
}

// Replacement is the result of a removal.
type Replacement struct {
	Removal
	// NewSize and NewBody are to be stored. NewBody is nil if no record survives.
	NewSize int
	NewBody []byte
	// MaxTimestamp describes the survivors, as in pg.Append.
	MaxTimestamp int64
	// MergeAt is when a segment without survivors may lose its ID hashes. It is nil for the others.
	MergeAt *time.Time
}

// Rewrite stores the replacements whose segments are unchanged, and returns their indexes. The others stay due.
func Rewrite(ctx context.Context, tx pg.Tx, index int64, rows []Replacement) ([]int, error) {
	partitions := column(rows, func(r *Replacement) int64 { return r.Partition })
	if err := lockCounters(ctx, tx, partitions); err != nil {
		return nil, err
	}

	return pg.Collect(ctx, tx, pgx.RowTo[int], sql("rewrite"), index, partitions,
		column(rows, func(r *Replacement) int64 { return r.Base }),
		column(rows, func(r *Replacement) int { return r.Size }),
		column(rows, func(r *Replacement) int16 { return r.Format }),
		column(rows, func(r *Replacement) int { return r.Bytes }),
		column(rows, func(r *Replacement) int { return r.NewSize }),
		column(rows, func(r *Replacement) []byte { return r.NewBody }),
		column(rows, func(r *Replacement) string { return r.Positions }),
		column(rows, func(r *Replacement) *time.Time { return r.MergeAt }),
		column(rows, func(r *Replacement) int64 { return r.MaxTimestamp }))
}

// lockCounters keeps retention and the statistics pass away from the partitions until the transaction ends.
func lockCounters(ctx context.Context, tx pg.Tx, partitions []int64) error {
	var batch pgx.Batch
	batch.Queue(sql("make_counters"), partitions)
	batch.Queue(sql("lock_counters"), partitions)
	return tx.SendBatch(ctx, &batch).Close()
}

// TakeEmpty takes up to limit due segments off the list of those without survivors.
func TakeEmpty(ctx context.Context, tx pg.Tx, index int64, limit int) ([]Place, error) {
	return pg.Collect(ctx, tx, pgx.RowToStructByPos[Place], sql("take_empty"), index, limit)
}

// Run is a range of offsets without survivors.
type Run struct {
	Place
	// Count is the number of offsets.
	Count int
	// CreatedAt is the creation time of the last of them.
	CreatedAt time.Time
}

// Mergeable returns the segments among places that no longer need their ID hashes, and their neighbours that have
// none, in order. It puts the others back on the list. Segments younger than window need their hashes.
func Mergeable(ctx context.Context, tx pg.Tx, index int64, places []Place, window time.Duration) ([]Run, error) {
	partitions, bases := placeColumns(places)
	if err := lockCounters(ctx, tx, partitions); err != nil {
		return nil, err
	}
	return pg.Collect(ctx, tx, pgx.RowToStructByPos[Run], sql("mergeable"), index, partitions, bases, window.Seconds())
}

// Merge replaces the segments of each run with one row. The runs must consist of what Mergeable has returned.
func Merge(ctx context.Context, tx pg.Tx, runs []Run) error {
	partitions := column(runs, func(r *Run) int64 { return r.Partition })
	bases := column(runs, func(r *Run) int64 { return r.Base })
	counts := column(runs, func(r *Run) int { return r.Count })
	times := column(runs, func(r *Run) time.Time { return r.CreatedAt })

	var batch pgx.Batch
	batch.Queue(sql("lock_runs"), partitions, bases, counts)
	batch.Queue(sql("merge"), partitions, bases, counts, times)
	return tx.SendBatch(ctx, &batch).Close()
}
