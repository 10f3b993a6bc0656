package pg_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"waggle/pg"
	"waggle/pg/pgtest"
)

func TestNoConnectionToTheOldServerOutlivesAFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a standby")
	}
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	database := pgtest.New(t, pgtest.On(primary))
	standby := pgtest.NewStandby(t, primary)
	proxy := pgtest.NewProxy(t, database.URL)
	db, err := pg.Open(t.Context(), pg.Config{URL: proxy.URL(), MaxConns: 12})
	require.NoError(t, err)
	defer db.Close()
	// use takes so many connections at once, and tells where they lead.
	use := func(n int) (timelines []string) {
		conns := make([]*pgxpool.Conn, n)
		for i := range conns {
			conns[i], err = db.Pool().Acquire(t.Context())
			require.NoError(t, err)
			defer conns[i].Release()
			var timeline string
			require.NoError(t, conns[i].QueryRow(t.Context(), "select left(pg_walfile_name(pg_current_wal_lsn()), 8)").Scan(&timeline))
			timelines = append(timelines, timeline)
		}
		return timelines
	}
	require.Equal(t, []string{"00000001", "00000001"}, use(2))
	standby.Promote() // and the primary works on
	proxy.Redirect(t, database.On(standby.Server))
	require.Equal(t, []string{"00000001", "00000001", "00000002"}, use(3), "nobody has noticed")
	require.Equal(t, []string{"00000002", "00000002", "00000002"}, use(3))
}
