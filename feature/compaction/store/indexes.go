package store

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// State is the progress of discovery.
type State struct {
	// DiscoveredUntil is nil until the first index is created.
	DiscoveredUntil *time.Time
	// Now is the server's clock.
	Now time.Time
}

// Lock excludes the job's other transactions, and returns the state.
func Lock(ctx context.Context, tx pg.Tx) (State, error) {
	var state State
	err := tx.QueryRow(ctx, sql("lock")).Scan(&state.DiscoveredUntil, &state.Now)
	return state, err
}

// Work describes an index, its queue and what waits to be done. A nil time means that nothing of that kind waits.
type Work struct {
	Index
	// Retired says that the index only waits to be dropped.
	Retired bool
	// Queue, QueueName, Version and Options are those of the queue. Queue is 0 if that is gone.
	Queue     int64
	QueueName string
	Version   int64
	Options   []byte
	// Now is the server's clock.
	Now time.Time
	// Listed says that the first walk over the partitions is done, and Behind that one of them has unindexed records.
	Listed, Behind bool
	// RemovalSince is the time of the oldest removal.
	RemovalSince *time.Time
	// UnclearedSince and ClearedSince are the times of the oldest tombstones in each state.
	UnclearedSince, ClearedSince *time.Time
	// MergeAt is when the first segment without survivors is due.
	MergeAt *time.Time
	// SweepAt is when the next sweep is due, and SweepCredit how many rows may be swept before that.
	SweepAt     time.Time
	SweepCredit int64
	// IsTopic says that the queue has the Kafka mark.
	IsTopic bool
}

// ListWork returns up to limit indexes with an ID above after, in order.
func ListWork(ctx context.Context, db *pg.DB, after int64, limit int) ([]Work, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Work], sql("list_work"), after, limit)
}

// BehindIndexes returns the IDs of the indexes that have unindexed records.
func BehindIndexes(ctx context.Context, db *pg.DB) ([]int64, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowTo[int64], sql("behind_indexes"))
}

// IsCurrent reports whether the index is still in use and its queue's options are unchanged.
func IsCurrent(ctx context.Context, tx pg.Tx, work *Work) (bool, error) {
	var current bool
	err := tx.QueryRow(ctx, sql("check_queue"), work.ID, work.Version).Scan(&current)
	return current, err
}

// Queue is a compacted queue.
type Queue struct {
	// ID is the queue's ID.
	ID int64
	// Options is its stored options document.
	Options []byte
}

// UnindexedQueues returns up to limit compacted queues that have no index.
func UnindexedQueues(ctx context.Context, db *pg.DB, limit int) ([]Queue, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Queue], sql("unindexed_queues"), limit)
}

// CreateIndex gives the queue an index unless it has one. safe is a safe point from before the transaction.
func CreateIndex(ctx context.Context, tx pg.Tx, queue int64, index Index, safe time.Time) error {
	_, err := tx.Exec(ctx, sql("create_index"), queue, index.Salt, index.KeyID, safe)
	return err
}

// RetireIndex takes an index out of use. It returns 1, or 0 if that was done before.
func RetireIndex(ctx context.Context, tx pg.Tx, index int64) (int64, error) {
	tag, err := tx.Exec(ctx, sql("retire_index"), index)
	return tag.RowsAffected(), err
}

// DropIndex deletes some rows of a retired index, and returns their number.
func DropIndex(ctx context.Context, tx pg.Tx, index int64, limit int) (int64, error) {
	return count(ctx, tx, "drop_index", index, limit)
}

// ListPartitions continues the first walk over the partitions of the index's queue, and returns how many it visited.
func ListPartitions(ctx context.Context, tx pg.Tx, index int64, limit int) (int64, error) {
	return count(ctx, tx, "list_partitions", index, limit)
}

// Discover notes which indexed partitions have segments from a time on. It returns where the next page begins, or nil
// after the last. The first page must begin at State.DiscoveredUntil, and safe must have been read before it.
func Discover(ctx context.Context, tx pg.Tx, from, safe time.Time, limit int) (*time.Time, error) {
	var next *time.Time
	err := tx.QueryRow(ctx, sql("discover"), from, limit, safe).Scan(&next)
	return next, err
}

// RestartDiscovery makes every index list its partitions again, and continues discovery from the safe point.
func RestartDiscovery(ctx context.Context, tx pg.Tx, safe time.Time) error {
	_, err := tx.Exec(ctx, sql("restart_discovery"), safe)
	return err
}

// count runs a statement that returns one number.
func count(ctx context.Context, tx pg.Tx, name string, args ...any) (int64, error) {
	var n int64
	err := tx.QueryRow(ctx, sql(name), args...).Scan(&n)
	return n, err
}

// column returns one field of each row, as an array parameter.
func column[Row, Field any](rows []Row, field func(*Row) Field) []Field {
	values := make([]Field, len(rows))
	for i := range rows {
		values[i] = field(&rows[i])
	}
	return values
}
