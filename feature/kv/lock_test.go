package kv_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature/kv"
	"waggle/feature/kv/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestKeysAreLockedInOrderBeforeTheyAreRead(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	own := newTenant(t, kv.New(plane.Env, 100))
	own.do(put("a", "1"), put("b", "1"))
	waiter, holder := testkit.ConnectTo(t, plane.URL), testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, holder, `begin; update waggle.kv set value = '2' where key = 'a'`)

	var batch pgx.Batch
	ids := []store.ID{{Tenant: own.id, Namespace: "n", Key: "b"}, {Tenant: own.id, Namespace: "n", Key: "a"}}
	locked := store.QueueLock(&batch, ids)
	done := make(chan error, 1)
	go func() { done <- waiter.SendBatch(t.Context(), &batch).Close() }()
	pgtest.AwaitBlocked(t, plane.URL, holder.PgConn().PID())
	_, err := holder.Exec(t.Context(), `select from waggle.kv where key = 'b' for update nowait; commit`)
	require.NoError(t, err, "b must not be locked before a")

	require.NoError(t, <-done)
	require.Equal(t, "b=1 a=2", pairs(kv.Result{Rows: locked.Rows}))
}

// lead starts a leadership term and returns its job transactions.
func lead(t *testing.T, plane *featuretest.Plane) *pg.Fenced {
	term := pg.Reign{StartID: uuid.New()}
	config := pg.LeaderConfig{
		URL: plane.URL, Name: "leader", StartID: term.StartID, Lease: time.Hour,
		Knows: pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows},
	}
	session, err := pg.DialLeader(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { session.Close() })

	_, _, _, err = session.TryLock(t.Context(), false)
	require.NoError(t, err)
	term.Epoch, term.Timeline, _, err = session.Bump(t.Context())
	require.NoError(t, err)
	return plane.Env.DB.Fenced(term)
}

func TestExpiryRemovesOnlyExpiredUnlockedKeys(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	own := newTenant(t, kv.New(plane.Env, 100))
	own.do(put("expired", "1"), put("live", "1"), put("locked", "1"))
	holder := testkit.ConnectTo(t, plane.URL)
	testkit.RunSQL(t, holder, `update waggle.kv set expires_at = now() - interval '1 hour' where key <> 'live'`)
	testkit.RunSQL(t, holder, `begin; select from waggle.kv where key = 'locked' for update`)

	fenced := lead(t, plane)
	testkit.Eventually(t, "the job commits within its timeout", func() bool {
		_, _, err := own.service.Expire(t.Context(), fenced)
		return err == nil
	})
	require.Equal(t, "live=1 locked=1", pairs(own.do(scan(kv.Range{Limit: 10, IncludeExpired: true}))))
}
