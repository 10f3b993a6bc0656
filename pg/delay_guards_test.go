package pg_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestOnlyAnUnexpiredLeaseIsLive(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	claim := b.firstClaim("p")
	requireLive := func(want bool) {
		t.Helper()
		peeked, err := b.db.PeekCursors(t.Context(), []int64{claim.Queue}, []int64{claim.Partition}, "g")
		require.NoError(t, err)
		require.Equal(t, want, peeked[0].Live, "for an ack")

		var locked pg.Cursor
		require.NoError(t, b.db.Bundle(t.Context(), &pg.Bundle{
			Cursors: []pg.CursorName{{Queue: claim.Queue, Partition: claim.Partition, Group: "g"}},
			Decide: func(tx *pg.BundleTx) error {
				locked = tx.Cursors[0]
				return nil
			},
		}))
		require.Equal(t, want, locked.Live, "for a transaction")
	}

	b.flush(pg.Flush{Claims: []pg.Claim{claim}})
	requireLive(true)

	_, err := b.connect().Exec(t.Context(), "update waggle.cursor set lease_expires_at = now()")
	require.NoError(t, err)
	requireLive(false)

	b.underCursorLock(claim, func(tx *pg.AckTx) { require.NoError(t, tx.Withhold(time.Hour)) })
	requireLive(false)
}
