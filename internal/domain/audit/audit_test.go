package audit_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/audit"
)

var (
	errFailed = errors.New("rolled back")
	errLost   = fmt.Errorf("connection lost: %w", audit.ErrUnknownOutcome)
)

// memoryTrail keeps what it is given, in order.
type memoryTrail struct {
	inserted  []audit.Change
	recorded  []audit.Change
	logged    []audit.Outcome
	insertErr error
}

func (m *memoryTrail) Record(_ context.Context, _ audit.Actor, change audit.Change) {
	m.recorded = append(m.recorded, change)
}

func (m *memoryTrail) Insert(
	_ context.Context, _ audit.Tx, _ audit.Actor, changes []audit.Change,
) (func(audit.Outcome), error) {
	m.inserted = append(m.inserted, changes...)
	return func(outcome audit.Outcome) { m.logged = append(m.logged, outcome) }, m.insertErr
}

func newRequest(t *testing.T) (context.Context, *memoryTrail) {
	trail := &memoryTrail{}
	return audit.WithActor(t.Context(), trail, audit.Actor{Subject: "ops"}), trail
}

// transact runs a transaction whose commit has the given result.
func transact(ctx context.Context, t *testing.T, commit error, run func(pgx.Tx)) {
	pending, err := audit.Run(ctx, nil, func(tx pgx.Tx) error {
		run(tx)
		return nil
	})
	require.NoError(t, err)
	pending.End(commit)
}

func TestAStagedChangeIsLoggedUnlessItWasRolledBack(t *testing.T) {
	change := audit.Change{Action: "queue.delete"}
	for commit, logged := range map[error][]audit.Outcome{nil: {""}, errLost: {audit.Unknown}, errFailed: nil} {
		ctx, trail := newRequest(t)
		transact(ctx, t, commit, func(tx pgx.Tx) { audit.Stage(tx, change) })

		require.Equal(t, []audit.Change{change}, trail.inserted)
		require.Equal(t, logged, trail.logged, "commit: %v", commit)
	}
}

func TestATransactionThatFailsInsertsNothing(t *testing.T) {
	ctx, trail := newRequest(t)
	_, err := audit.Run(ctx, nil, func(tx pgx.Tx) error {
		audit.Stage(tx, audit.Change{Action: "queue.delete"})
		return errFailed
	})

	require.ErrorIs(t, err, errFailed)
	require.Empty(t, trail.inserted)
}

func TestATransactionFailsIfItsEntryCannotBeStored(t *testing.T) {
	ctx, trail := newRequest(t)
	trail.insertErr = errFailed
	ctx = audit.Attach(ctx, &audit.Change{Action: "queue.delete"})

	_, err := audit.Run(ctx, nil, func(pgx.Tx) error { return nil })
	require.ErrorIs(t, err, errFailed)
}

func TestAnAttachedChangeBelongsToOneTransaction(t *testing.T) {
	ctx, trail := newRequest(t)
	change := audit.Change{Action: "group.seek"}

	transact(audit.Attach(ctx, &change), t, nil, func(pgx.Tx) { change.Target = "billing" })
	transact(ctx, t, nil, func(pgx.Tx) {})

	require.Equal(t, []audit.Change{{Action: "group.seek", Target: "billing"}}, trail.inserted)
}

func TestRecordNeedsAnActorAndATrail(t *testing.T) {
	change := audit.Change{Action: "key.create"}
	ctx, trail := newRequest(t)
	audit.Record(ctx, change)
	require.Equal(t, []audit.Change{change}, trail.recorded)

	ctx = audit.WithActor(t.Context(), nil, audit.Actor{Subject: "ops"})
	require.False(t, audit.Active(ctx))
	require.NotPanics(t, func() { audit.Record(ctx, change) })
}

func TestTheSenderIsThePeerAndNotWhatAHeaderClaims(t *testing.T) {
	request := &http.Request{RemoteAddr: "[::1]:4000", Header: http.Header{}}
	request.Header.Add(audit.ForwardedForHeader, "client")
	request.Header.Add(audit.ForwardedForHeader, "proxy")

	want := audit.Actor{Address: "::1", ForwardedFor: "client, proxy", Via: audit.HTTP}
	require.Equal(t, want, audit.Sender(request, audit.HTTP))

	request = request.WithContext(audit.Through(t.Context(), audit.Dashboard))
	require.Equal(t, audit.Dashboard, audit.Sender(request, audit.HTTP).Via)
}

func TestWithoutKeepsNewAndChangedValues(t *testing.T) {
	values := audit.Values{"same": []string{"a"}, "changed": 2, "added": true}
	other := audit.Values{"same": []string{"a"}, "changed": 1, "removed": true}

	require.Equal(t, audit.Values{"changed": 2, "added": true}, audit.Without(values, other))
	require.Len(t, values, 3)
}
