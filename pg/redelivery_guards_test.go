package pg_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// newFinalizedFlushBundle is newFlushBundle with every migration applied.
func newFinalizedFlushBundle(t *testing.T) *flushBundle {
	t.Helper()
	database := pgtest.New(t, pgtest.Finalized())
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(t.Context(), pg.Config{URL: database.URL, ApplicationName: "test", MaxConns: 4, Knows: knows})
	require.NoError(t, err)
	t.Cleanup(db.Close)

	queue := pg.NewQueue{QueueName: pg.QueueName{Tenant: uuid.New(), Name: "q"}}
	queues, err := db.EnsureQueues(t.Context(), []pg.NewQueue{queue}, []byte("{}"))
	require.NoError(t, err)
	return &flushBundle{t: t, url: database.SuperURL, db: db, queue: queues[0]}
}

// firstClaim stores one record in a new partition and returns a claim for it in the group "g".
func (b *flushBundle) firstClaim(name string) pg.Claim {
	b.t.Helper()
	partition := b.partition(name)
	stored := b.flush(pg.Flush{Appends: []pg.Append{b.append(partition, -1, 1)}})
	require.Equal(b.t, pg.Appended, stored.Appendings[0].Outcome)

	group, err := b.db.RegisterGroup(b.t.Context(), b.queue.ID, "g", pg.Start{Mode: pg.StartAll})
	require.NoError(b.t, err)
	_, err = b.db.SeedCursors(b.t.Context(), group.ID, []int64{partition}, pg.Start{Mode: pg.StartAll})
	require.NoError(b.t, err)

	return pg.Claim{
		Partition: partition, Group: group.ID, Queue: b.queue.ID, Version: b.queue.Version,
		Lease: uuid.New(), LeaseSeconds: 3600, Batch: 1, Partitions: 1,
	}
}

// underCursorLock runs change in an ack transaction on the claim's cursor, and returns the cursor as it was before.
func (b *flushBundle) underCursorLock(claim pg.Claim, change func(*pg.AckTx)) pg.Cursor {
	b.t.Helper()
	var cursor pg.Cursor
	err := b.db.AckSet(b.t.Context(), b.queue.ID, claim.Partition, "g", func(tx *pg.AckTx) error {
		cursor = tx.Cursor
		change(tx)
		return nil
	})
	require.NoError(b.t, err)
	return cursor
}

func (b *flushBundle) cursorOfClaim(claim pg.Claim) pg.Cursor {
	b.t.Helper()
	return b.underCursorLock(claim, func(*pg.AckTx) {})
}

func TestUndoClaimsEndsOnlyItsOwnLease(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	claim := b.firstClaim("p")
	claimed := b.flush(pg.Flush{Claims: []pg.Claim{claim}}).Claimings
	require.Equal(t, pg.Claimed, claimed[0].Outcome)

	require.NoError(t, b.db.UndoClaims(t.Context(), uuid.New(), claimed))
	require.Equal(t, claim.Lease, b.cursorOfClaim(claim).Lease)

	require.NoError(t, b.db.UndoClaims(t.Context(), claim.Lease, claimed))
	again := b.flush(pg.Flush{Claims: []pg.Claim{claim}}).Claimings[0]
	require.Equal(t, pg.Claimed, again.Outcome)
	require.Equal(t, 1, again.Attempt)
	require.EqualValues(t, -1, again.Repeated)
}

func TestRetryDelayIsNotALease(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	conn := b.connect()

	for _, width := range []int{1, 2} {
		claim := b.firstClaim(fmt.Sprint("p", width))
		claim.Batch, claim.Partitions = 10, width
		claims := []pg.Claim{claim}
		if width > 1 { // a second candidate selects another claim statement
			other := claim
			other.Partition = b.firstClaim("other").Partition
			claims = append(claims, other)
		}

		b.underCursorLock(claim, func(tx *pg.AckTx) { require.NoError(t, tx.Withhold(time.Hour)) })
		require.False(t, b.cursorOfClaim(claim).Live, "an ack must not treat the delay as a live lease")
		require.NotEqual(t, pg.Claimed, b.flush(pg.Flush{Claims: claims}).Claimings[0].Outcome)

		const endDelay = "update waggle.cursor set lease_expires_at = now() where partition_id = $1"
		_, err := conn.Exec(t.Context(), endDelay, claim.Partition)
		require.NoError(t, err)

		after := b.flush(pg.Flush{Claims: claims}).Claimings[0]
		require.Equal(t, pg.Claimed, after.Outcome)
		require.False(t, after.AfterExpiry, "the end of a delay must not count toward deliveryLimit")
	}
}

func TestIsolationEndsWithItsGeneration(t *testing.T) {
	t.Parallel()
	b := newFinalizedFlushBundle(t)
	claim := b.firstClaim("p")
	b.flush(pg.Flush{Claims: []pg.Claim{claim}})

	requireState := func(want pg.Isolation) {
		t.Helper()
		b.underCursorLock(claim, func(tx *pg.AckTx) {
			state, err := tx.Isolation()
			require.NoError(t, err)
			require.Equal(t, want, state)
		})
	}

	isolated := pg.Isolation{To: 5, Offset: 0, Attempts: 1}
	b.underCursorLock(claim, func(tx *pg.AckTx) { require.NoError(t, tx.Isolate(isolated, 2, 5)) })
	requireState(isolated)

	_, err := b.connect().Exec(t.Context(), "update waggle.consumer_group set generation = generation + 1")
	require.NoError(t, err)
	requireState(pg.Isolation{To: -1, Offset: -1})
}
