package txn

import (
	"context"

	"waggle/pg"
)

// Rider is a further write that commits or rolls back with a transaction.
type Rider interface {
	// Apply runs after the partitions and cursors are locked, once for each attempt. It rejects the transaction with a
	// *Rollback.
	Apply(context.Context, *pg.BundleTx) error
	// Committed is called after the commit.
	Committed()
}

func (t *Transaction) applyRiders(ctx context.Context, tx *pg.BundleTx) error {
	for _, rider := range t.Riders {
		if err := rider.Apply(ctx, tx); err != nil {
			return err
		}
	}
	return nil
}
