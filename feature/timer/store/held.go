package store

import "github.com/jackc/pgx/v5"

// QueueVersion identifies one version of a queue's row.
type QueueVersion struct {
	ID, Version int64
}

// QueueLockQueues adds a statement to a batch that keeps queues from being deleted. Sending it sets current to the
// versions of those that exist.
func QueueLockQueues(batch *pgx.Batch, ids []int64, current *[]QueueVersion) {
	batch.Queue(sql("lock_queues"), ids).Query(func(rows pgx.Rows) (err error) {
		*current, err = pgx.CollectRows(rows, pgx.RowToStructByPos[QueueVersion])
		return err
	})
}
