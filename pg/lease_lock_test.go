package pg_test

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
)

// These statements update a cursor by its ctid, which changes if another transaction updates the cursor first.
func TestLeaseChangesFollowAConcurrentUpdate(t *testing.T) {
	t.Parallel()
	b := newFlushBundle(t)
	holder := b.connect()
	ctx := t.Context()

	changes := map[string]func(pg.Claim, pg.Claiming) error{
		"give back": func(claim pg.Claim, got pg.Claiming) error {
			return b.db.GiveBack(ctx, claim.Lease, []int64{got.Cursor})
		},
		"undo": func(claim pg.Claim, got pg.Claiming) error {
			return b.db.UndoClaims(ctx, claim.Lease, []pg.Claiming{got})
		},
		"narrow": func(claim pg.Claim, got pg.Claiming) error {
			_, err := b.db.NarrowClaims(ctx, claim.Lease, []pg.Narrowing{{Cursor: got.Cursor, BatchEnd: -1}})
			return err
		},
		"extend": func(claim pg.Claim, got pg.Claiming) error {
			_, _, err := b.db.ExtendLease(ctx, b.queue.Tenant, claim.Lease, got.Cursor, 3*3600)
			return err
		},
	}
	updates := map[string]bool{"retry = 1": true, "lease = gen_random_uuid()": false}

	for name, change := range changes {
		for update, keepsLease := range updates {
			claim := b.firstClaim(name + update)
			got := b.flush(pg.Flush{Claims: []pg.Claim{claim}}).Claimings[0]

			tx, err := holder.Begin(ctx)
			require.NoError(t, err)
			_, err = tx.Exec(ctx, "update waggle.cursor set "+update+" where id = $1", got.Cursor)
			require.NoError(t, err)

			done := make(chan error, 1)
			go func() { done <- change(claim, got) }()
			pgtest.AwaitBlocked(t, b.url, holder.PgConn().PID())
			require.NoError(t, tx.Commit(ctx))
			require.NoError(t, <-done)

			const read = "select lease is null or lease_expires_at > now() + '2 hours' from waggle.cursor where id = $1"
			var changed bool
			require.NoError(t, holder.QueryRow(ctx, read, got.Cursor).Scan(&changed))
			assert.Equal(t, keepsLease, changed, "%s after %s", name, update)
		}
	}
}
