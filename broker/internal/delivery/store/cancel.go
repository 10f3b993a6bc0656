package store

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/domain/stepinfo"
	"waggle/pg"
)

// EnableCancels sets JobSettings.Cancels.
func EnableCancels(batch *pgx.Batch, group int64) {
	batch.Queue(statements.Text("enable_cancels"), group)
}

// ReadCancelled returns up to limit cancelled offsets of a partition, from the place on and in order.
func ReadCancelled(ctx context.Context, tx pg.Tx, group int64, from Place, limit int) ([]int64, error) {
	query := statements.Text("read_cancelled")
	offsets, err := pg.Collect(ctx, tx, pgx.RowTo[int64], query, group, from.Partition, from.Offset, limit)
	if err != nil {
		return nil, fmt.Errorf("read cancellations: %w", err)
	}
	return offsets, nil
}

// QueueCancelled cancels unread messages of a locked group when the bundle commits.
func QueueCancelled(tx *pg.BundleTx, group int64, places []Place) {
	partitions, offsets := placeColumns(places)
	tx.Queue(statements.Text("insert_cancelled"), group, partitions, offsets)
}

// QueueCancelChildren asks package flow to cancel the flows that a job of a locked group runs. The commit sets found if
// there are any. It needs migration.ChildCancellations.
func QueueCancelChildren(tx *pg.BundleTx, queue int64, at Place, found *bool) {
	statement := statements.Text("cancel_children")
	queued := tx.Batch().Queue(statement, queue, at.Partition, at.Offset, stepinfo.DetachedPrefix)
	queued.Exec(func(tag pgconn.CommandTag) error {
		*found = tag.RowsAffected() > 0
		return nil
	})
}

// HasReplay reports whether the group has a replay at the place.
func HasReplay(ctx context.Context, tx pg.Tx, group string, at Place) (found bool, err error) {
	err = tx.QueryRow(ctx, statements.Text("has_replay"), at.Partition, group, at.Offset).Scan(&found)
	return found, err
}
