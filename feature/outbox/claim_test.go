package outbox_test

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/outbox/store"
)

// acquire claims rows of an application's table as another relay would, and returns how many it got.
func (f *fixture) acquire(rows ...*store.Row) (store.Claim, int) {
	var ids []string
	var sequences []int64
	var versions []uint32
	for _, row := range rows {
		ids = append(ids, row.ID)
		sequences = append(sequences, row.Sequence)
		versions = append(versions, row.Version)
	}

	claim := store.Claim{Table: f.relay.Table.Own, IDType: "uuid", Token: uuid.New()}
	claimed, err := claim.Acquire(f.Context(), ids, sequences, versions)
	require.NoError(f, err)
	return claim, len(claimed)
}

// firstRow returns the current version of the first row of an application's table.
func (f *fixture) firstRow() *store.Row {
	var row store.Row
	const query = `select id::text, sequence, xmin from outbox order by sequence limit 1`
	require.NoError(f, f.conn.QueryRow(f.Context(), query).Scan(&row.ID, &row.Sequence, &row.Version))
	return &row
}

func TestOnlyTheCurrentClaimFinishesARow(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)

	for _, state := range []string{"sent", "pending", "dead", ""} { // the empty state deletes the row
		f.exec(`delete from outbox`)
		f.insert("1")
		ids := []string{f.firstRow().ID}
		stale, _ := f.acquire(f.firstRow())
		f.exec(`update outbox set lease_expires_at = now()`)
		current, claimed := f.acquire(f.firstRow())
		require.Equal(t, 1, claimed)

		require.NoError(t, stale.Finish(t.Context(), ids, state, ""))
		require.Equal(t, "processing", f.states(), "a replaced claim set the state %q", state)

		require.NoError(t, current.Finish(t.Context(), ids, state, ""))
		require.Equal(t, state, f.states())
	}
}

func TestAClaimTakesOnlyFreeAndUnchangedRows(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.insert("1")

	outdated := f.firstRow()
	f.exec(`update outbox set payload = '2'`)
	_, claimed := f.acquire(outdated)
	require.Zero(t, claimed, "the row has changed since it was read")

	for _, state := range []string{"processing", "sent", "dead"} {
		f.exec(`update outbox set state = $1, lease_expires_at = now() + interval '1 day'`, state)
		_, claimed = f.acquire(f.firstRow())
		require.Zero(t, claimed, state)
	}
}

func TestNoRowOvertakesOneThatAnotherRelayHolds(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.insert("1", "2", "3")
	f.exec(`update outbox set state = 'processing', lease_expires_at = now() + interval '1 day' where sequence = 2`)

	require.Equal(t, []string{"1"}, f.poll())
	require.Empty(t, f.poll())

	f.exec(`update outbox set lease_expires_at = now() where sequence = 2`)
	require.Equal(t, []string{"2", "3"}, f.poll())
}

func TestARowThatIsRelayedAgainIsDeduplicated(t *testing.T) {
	t.Parallel()
	f := newFixture(t, ownTable)
	f.insert("1")
	require.Equal(t, []string{"1"}, f.poll())

	// A relay that dies after its append leaves an expired claim.
	f.exec(`update outbox set state = 'processing', lease_expires_at = now()`)
	require.Empty(t, f.poll())
	require.Equal(t, "sent", f.states())
}
