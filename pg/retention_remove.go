package pg

import (
	"context"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/pg/internal/dropped"
)

// taking is what one transaction removed from a partition.
type taking struct {
	Partition                   int64
	Deleted, Emptied, Moved     int64
	Expired, Completed, Evicted int64
	More                        bool
	// Unconsumed counts the removed messages beyond the slowest cursor.
	Unconsumed int64
	// Released has the base offsets of the emptied segments whose bodies were in the object store.
	Released []int64
}

// removeSegments locks the partitions and removes up to limit segments from each, according to its rules.
func removeSegments(
	ctx context.Context, tx pgx.Tx, lock statementName, due []overdue, limit int, reason jobinfo.Reason,
) (takings []taking, err error) {
	var partitions, queues, versions, below []int64
	var retention, completed, maxWait []*float64
	var ids []float64
	for _, d := range due {
		partitions, queues, versions = append(partitions, d.partition), append(queues, d.queue), append(versions, d.rules.version)
		retention, completed = append(retention, d.rules.retention), append(completed, d.rules.completed)
		maxWait, ids = append(maxWait, d.rules.maxWait), append(ids, d.rules.ids)
		below = append(below, d.rules.below)
	}
	jobs := dropped.Removal{Reason: reason}
	batch := &pgx.Batch{}
	batch.Queue(statement(lock), partitions)
	jobs.Lock(batch, partitions, below, retention, maxWait)
	batch.Queue(statement("retention_counters"))
	jobs.Read(batch, partitions)
	batch.Queue(statement("retention_empty"), partitions, queues, retention, completed, maxWait, ids, versions, limit,
		int64(retentionBytes), below).Query(func(rows pgx.Rows) (err error) {
		takings, err = pgx.CollectRows(rows, pgx.RowToStructByPos[taking])
		return err
	})
	if err := tx.SendBatch(ctx, batch).Close(); err != nil {
		return nil, err
	}
	if err := jobs.Record(ctx, tx); err != nil {
		return nil, err
	}
	return takings, releaseObjects(ctx, tx, takings...)
}

// releaseObjects completes the removal of references. It sends nothing if there were none.
func releaseObjects(ctx context.Context, tx pgx.Tx, takings ...taking) error {
	var partitions, offsets []int64
	for _, taken := range takings {
		for _, offset := range taken.Released {
			partitions = append(partitions, taken.Partition)
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) == 0 {
		return nil
	}

	_, err := tx.Exec(ctx, statement("release_objects"), partitions, offsets)
	return err
}
