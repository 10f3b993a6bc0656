package node_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// A real PgBouncer that lends its connections for one transaction at a time stands between a broker and the lock. The
// broker never campaigns and leaves no lock behind; it says so once, and serves.
func TestBehindPgBouncerABrokerServesAndDoesNotLead(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	m := testkit.NewMember(t, "behind-a-pooler", db.URL, "WAGGLE_DIRECT_URL="+pgtest.NewPgBouncer(t, db.URL))
	m.Launch(t)
	m.AwaitListening(t)
	line := m.Log.Await(t, `"code":"WG0201"`)
	require.Contains(t, line, "transaction pooler")
	require.Contains(t, line, "--direct-url")
	require.GreaterOrEqual(t, m.Metric(t, `waggle_leader_campaigns_total{outcome="unfit"}`), 1.0)

	cl := testkit.NewClient(t, m.URL)
	_, err := cl.Push(t.Context(), []client.Item{{Queue: "served"}})
	require.NoError(t, err)
	got, err := cl.Pop(t.Context(), client.PopRequest{Queue: "served", AutoAck: true})
	require.NoError(t, err)
	require.Len(t, got.Messages, 1)

	require.Nil(t, m.Leader(t).Name)
	require.Zero(t, m.Metric(t, `waggle_leader_campaigns_total{outcome="won"}`))
	require.Equal(t, 1, strings.Count(m.Log.String(), `"code":"WG0201"`))
	var locks int
	require.NoError(
		t,
		testkit.ConnectTo(t, db.SuperURL).
			QueryRow(t.Context(), "select count(*) from pg_locks where locktype = 'advisory' and "+
				"database = (select oid from pg_database where datname = current_database())").
			Scan(&locks),
	)
	require.Zero(t, locks, "nothing was left on the pooled backends")
}
