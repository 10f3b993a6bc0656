package pg

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
	"waggle/pg/internal/dropped"
)

// ErrPartitionGone means that a partition was deleted during the call.
var ErrPartitionGone = errors.New("the partition was deleted")

// DeleteRecords raises the start of a partition's log to an offset, in short transactions, and returns the start. An
// offset beyond the end of the log changes nothing. The caller must have found the partition in the given history.
//
// The start may fall inside a segment, whose body then stays until all of it is deleted.
func (d *DB) DeleteRecords(ctx context.Context, history History, partition, offset int64) (int64, error) {
	for {
		var start, high, removed int64
		err := d.write(ctx, func(tx pgx.Tx) error {
			if serverOf(tx.Conn()).history != history {
				return errOtherHistory
			}

			taken := taking{Partition: partition}
			jobs := dropped.Removal{Reason: jobinfo.ReasonRecordsDeleted}
			batch := &pgx.Batch{}
			batch.Queue(statement("flush_lock_wait"), []int64{partition})
			jobs.Lock(batch, []int64{partition}, []int64{offset}, nil, nil)
			batch.Queue(statement("retention_counters"))
			jobs.Read(batch, []int64{partition})
			raise := batch.Queue(statement("delete_records"), partition, offset, emptySegments)
			raise.QueryRow(func(row pgx.Row) error { return row.Scan(&start, &high, &removed, &taken.Released) })
			if err := tx.SendBatch(ctx, batch).Close(); err != nil {
				return err
			}
			if err := jobs.Record(ctx, tx); err != nil {
				return err
			}
			audit.Count(tx, "messages", removed)
			return releaseObjects(ctx, tx, taken)
		})

		switch {
		case errors.Is(err, pgx.ErrNoRows):
			return 0, ErrPartitionGone
		case err != nil:
			return 0, fmt.Errorf("delete records: %w", err)
		case start >= offset || offset > high:
			return start, nil
		}
	}
}

// errOtherHistory keeps a row ID from being used on a server where it may stand for another row.
var errOtherHistory = errors.New("the database was replaced during the call")
