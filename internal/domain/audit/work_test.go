package audit_test

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/audit"
)

// removeMessages runs one transaction of a purge.
func removeMessages(ctx context.Context, t *testing.T, count int64, commit error) {
	transact(ctx, t, commit, func(tx pgx.Tx) { audit.Count(tx, "messages", count) })
}

func TestEachTransactionOfWorkStoresTheTotalSoFar(t *testing.T) {
	ctx, trail := newRequest(t)
	ctx, work := audit.Begin(ctx, audit.Change{Action: "queue.purge", Details: audit.Values{"group": "g"}})
	removeMessages(ctx, t, 2, nil)
	removeMessages(ctx, t, 3, nil)
	work.End(ctx, nil)

	require.Len(t, trail.recorded, 1)
	id := trail.recorded[0].ID
	require.NotZero(t, id)

	entry := func(outcome audit.Outcome, total int64) audit.Change {
		details := audit.Values{"group": "g", "messages": total}
		return audit.Change{ID: id, Action: "queue.purge", Outcome: outcome, Details: details}
	}
	require.Equal(t, []audit.Change{entry(audit.Partial, 2), entry(audit.Partial, 5)}, trail.inserted)
	require.Equal(t, entry("", 5), trail.recorded[0])
}

func TestWorkThatFailsCountsOnlyWhatHasCommitted(t *testing.T) {
	for commit, outcome := range map[error]audit.Outcome{errFailed: audit.Partial, errLost: audit.Unknown} {
		ctx, trail := newRequest(t)
		ctx, work := audit.Begin(ctx, audit.Change{Action: "queue.purge"})
		removeMessages(ctx, t, 2, nil)
		removeMessages(ctx, t, 3, commit)
		work.End(ctx, commit)

		require.Len(t, trail.recorded, 1)
		require.Equal(t, outcome, trail.recorded[0].Outcome)
		require.Equal(t, audit.Values{"messages": int64(2)}, trail.recorded[0].Details)
	}
}

func TestWorkWithoutChangesIsRecordedOnlyInDoubt(t *testing.T) {
	for noted, entries := range map[error]int{nil: 0, errFailed: 0, errLost: 1} {
		ctx, trail := newRequest(t)
		ctx, work := audit.Begin(ctx, audit.Change{Action: "queue.purge"})
		removeMessages(ctx, t, 0, nil)
		audit.NoteFailure(ctx, noted)
		work.End(ctx, errFailed)

		require.Len(t, trail.recorded, entries, "noted: %v", noted)
	}
}

func TestInnerWorkCountsTowardTheOuter(t *testing.T) {
	ctx, trail := newRequest(t)
	ctx, outer := audit.Begin(ctx, audit.Change{Action: "queue.delete"})

	innerCtx, inner := audit.Begin(ctx, audit.Change{Action: "queue.purge"})
	audit.CountCommitted(innerCtx, "messages", 4)
	inner.End(innerCtx, nil)
	outer.End(ctx, nil)

	require.Len(t, trail.recorded, 1)
	require.Equal(t, "queue.delete", trail.recorded[0].Action)
	require.Equal(t, audit.Values{"messages": int64(4)}, trail.recorded[0].Details)
}
