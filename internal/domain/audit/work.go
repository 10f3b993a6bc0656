package audit

import (
	"context"
	"errors"
	"maps"
	"sync"

	"github.com/google/uuid"
)

// counts say how much has been changed, by unit.
type counts map[string]int64

// Work is a change that may take several transactions, such as a purge. Each that changes something stores the entry
// with the outcome Partial and the counts so far, so that a crash leaves a true entry. End completes it.
//
// Only calls of CountCommitted may be concurrent with each other. A nil Work records nothing.
type Work struct {
	change Change
	adding sync.Mutex // serializes the additions to counts
	counts counts
	// inDoubt is set by NoteFailure.
	inDoubt bool
}

// Begin returns the context for the work. Work that begins inside other work counts toward that.
func Begin(ctx context.Context, change Change) (context.Context, *Work) {
	r := requestOf(ctx)
	if r == nil || r.work != nil {
		return ctx, nil
	}

	change.ID = uuid.New()
	working := *r
	working.work = &Work{change: change, counts: counts{}}
	return context.WithValue(ctx, requestKey{}, &working), working.work
}

// Count reports how much a transaction of the work has changed. The unit becomes a name in Change.Details.
func Count(tx Tx, unit string, n int64) {
	if staging, ok := tx.(*stagingTx); ok && n > 0 {
		staging.counts[unit] += n
	}
}

// CountCommitted is Count for a transaction that has already committed. Only End stores it.
func CountCommitted(ctx context.Context, unit string, n int64) {
	if r := requestOf(ctx); r != nil && r.work != nil && n > 0 {
		r.work.add(counts{unit: n})
	}
}

// NoteFailure takes the error of a transaction, if End will get another that does not wrap it.
func NoteFailure(ctx context.Context, err error) {
	if r := requestOf(ctx); r != nil && r.work != nil && errors.Is(err, ErrUnknownOutcome) {
		r.work.inDoubt = true
	}
}

// End records the work with its result, unless it is known to have changed nothing.
func (w *Work) End(ctx context.Context, err error) {
	switch {
	case w == nil:
	case w.inDoubt, errors.Is(err, ErrUnknownOutcome):
		Record(ctx, w.state(Unknown, nil))
	case len(w.counts) == 0:
	case err != nil:
		Record(ctx, w.state(Partial, nil))
	default:
		Record(ctx, w.state("", nil))
	}
}

func (w *Work) add(committed counts) {
	w.adding.Lock()
	defer w.adding.Unlock()
	for unit, n := range committed {
		w.counts[unit] += n
	}
}

// state returns the change with the committed counts plus those of an open transaction.
func (w *Work) state(outcome Outcome, open counts) Change {
	change := w.change
	change.Outcome = outcome
	change.Details = Values{}
	maps.Copy(change.Details, w.change.Details)

	for unit, n := range w.counts {
		change.Details[unit] = n
	}
	for unit, n := range open {
		change.Details[unit] = w.counts[unit] + n
	}
	return change
}
