package audit

import (
	"context"

	"github.com/jackc/pgx/v5"
)

// stagingTx collects the changes of a transaction.
type stagingTx struct {
	pgx.Tx
	changes []Change
}

// Stage reports a change inside the transaction that makes it. The entry is stored if and only if that commits.
func Stage(tx Tx, change Change) {
	if staging, ok := tx.(*stagingTx); ok {
		staging.changes = append(staging.changes, change)
	}
}

// Run calls the function of a transaction, and then inserts the changes that it has staged. If ended is not nil, the
// caller calls it unless the transaction was rolled back.
func Run(ctx context.Context, tx pgx.Tx, run func(pgx.Tx) error) (ended func(Outcome), err error) {
	r := requestOf(ctx)
	if r == nil {
		return nil, run(tx)
	}

	staging := &stagingTx{Tx: tx}
	if err := run(staging); err != nil || len(staging.changes) == 0 {
		return nil, err
	}
	return r.trail.Insert(ctx, tx, r.actor, staging.changes)
}
