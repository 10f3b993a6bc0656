package pg

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// Narrowing reduces a claim to the records that will be delivered.
type Narrowing struct {
	// Cursor is the cursor's row ID.
	Cursor int64
	// Committed is the new committed offset.
	Committed int64
	// BatchEnd is the last offset that the lease keeps, or -1 to end it.
	BatchEnd int64
	// Delivered is the highest offset that has been delivered.
	Delivered int64
	// Attempt counts the deliveries of the records up to Delivered.
	Attempt int
	// KeepRetry says that the cursor's failures still count.
	KeepRetry bool
	// Expired makes an ended lease look expired to the next claim.
	Expired bool
}

// NarrowClaims applies the narrowings whose cursors still hold the lease, and returns those cursors.
func (d *DB) NarrowClaims(ctx context.Context, lease uuid.UUID, narrowings []Narrowing) (applied []int64, err error) {
	var cursors, committed, batchEnds, delivered []int64
	var attempts []int
	var keepRetry, expired []bool
	for _, n := range narrowings {
		cursors = append(cursors, n.Cursor)
		committed = append(committed, n.Committed)
		batchEnds = append(batchEnds, n.BatchEnd)
		delivered = append(delivered, n.Delivered)
		attempts = append(attempts, n.Attempt)
		keepRetry = append(keepRetry, n.KeepRetry)
		expired = append(expired, n.Expired)
	}

	err = d.write(ctx, func(tx pgx.Tx) error {
		batch := lockLease(lease, cursors)
		narrow := batch.Queue(statement("narrow_claims"),
			[16]byte(lease), cursors, committed, batchEnds, delivered, attempts, keepRetry, expired)
		narrow.Query(func(rows pgx.Rows) (err error) {
			applied, err = pgx.CollectRows(rows, pgx.RowTo[int64])
			return err
		})
		return tx.SendBatch(ctx, batch).Close()
	})
	return applied, err
}
