package pg

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/objectref"
)

// errGateFirst restarts ConfigureWith, because the gate's row must be locked before the queue's.
var errGateFirst = errors.New("the gate must be locked first")

// EnableReferences moves the queue to the record format with references, and raises the record floor. That cancels a
// downgrade of the queue. The merge function must return its error, and may then be called again.
func (c ConfigureTx) EnableReferences(ctx context.Context) error {
	if !c.holdsGate {
		return errGateFirst
	}
	if _, err := c.tx.Exec(ctx, statement("metadata_gate"), objectref.Format); err != nil {
		return err
	}
	_, err := c.tx.Exec(ctx, statement("references_queue"), c.queue, objectref.Format)
	return err
}

// HoldsReferences reports whether any body of the queue is in the object store, or an upload may still put one there.
func (c ConfigureTx) HoldsReferences(ctx context.Context) (bool, error) {
	return holdsReferences(ctx, c.tx, c.queue)
}

func holdsReferences(ctx context.Context, tx pgx.Tx, queue int64) (holds bool, err error) {
	err = tx.QueryRow(ctx, statement("references_held"), queue).Scan(&holds)
	return holds, err
}
