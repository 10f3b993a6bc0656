package audit

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
)

// ErrUnknownOutcome is pg.ErrUnknownOutcome, which this package cannot import.
var ErrUnknownOutcome = errors.New("commit outcome is unknown")

// stagingTx collects what a transaction reports.
type stagingTx struct {
	pgx.Tx
	changes []Change
	counts  counts
}

// Stage reports a change inside the transaction that makes it. The entry is stored if and only if that commits.
func Stage(tx Tx, change Change) {
	if staging, ok := tx.(*stagingTx); ok {
		staging.changes = append(staging.changes, change)
	}
}

// Attach is Stage for a caller that has no access to the transaction. It returns the context for that one transaction,
// whose function fills in the change.
func Attach(ctx context.Context, change *Change) context.Context {
	r := requestOf(ctx)
	if r == nil {
		return ctx
	}

	attached := *r
	attached.change = change
	return context.WithValue(ctx, requestKey{}, &attached)
}

// Pending is what a transaction has stored, and is logged when it ends. The zero value holds nothing.
type Pending struct {
	ended  func(Outcome)
	work   *Work
	counts counts
}

// End takes the result of the transaction.
func (p Pending) End(err error) {
	var outcome Outcome
	switch {
	case errors.Is(err, ErrUnknownOutcome):
		outcome = Unknown
	case err != nil:
		return
	case p.work != nil:
		p.work.add(p.counts)
	}

	if p.ended != nil {
		p.ended(outcome)
	}
}

// Insert is Stage for a transaction that pg.DB.Write has not begun.
func Insert(ctx context.Context, tx Tx, changes ...Change) (Pending, error) {
	r := requestOf(ctx)
	if r == nil || len(changes) == 0 {
		return Pending{}, nil
	}

	ended, err := r.trail.Insert(ctx, tx, r.actor, changes)
	return Pending{ended: ended}, err
}

// Run calls the function of a transaction, and then stores what that has reported with Stage, Attach and Count.
func Run(ctx context.Context, tx pgx.Tx, run func(pgx.Tx) error) (Pending, error) {
	r := requestOf(ctx)
	if r == nil {
		return Pending{}, run(tx)
	}

	staging := &stagingTx{Tx: tx, counts: counts{}}
	if err := run(staging); err != nil {
		return Pending{}, err
	}
	if r.change != nil {
		Stage(staging, *r.change)
	}

	pending, err := Insert(ctx, tx, staging.changes...)
	if err != nil || r.work == nil || len(staging.counts) == 0 {
		return pending, err
	}

	pending.work = r.work
	pending.counts = staging.counts
	_, err = Insert(ctx, tx, r.work.state(Partial, staging.counts)) // Work.End logs it
	return pending, err
}
