package pgconnect_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// outlastSilence sends no response for longer than a silent server may.
const outlastSilence = "select pg_sleep(4.5)"

func onePool(t *testing.T, size int32, pooled, direct string) (*pgconnect.Group, *pgconnect.Pool) {
	t.Helper()
	group, err := pgconnect.NewGroup(t.Context(), int(size), pgconnect.PoolConfig{
		Size:      size,
		URL:       func() string { return pooled },
		DirectURL: func() string { return direct },
		Configure: func(config *pgx.ConnConfig) { config.DefaultQueryExecMode = pgx.QueryExecModeExec },
		Tracer:    multitracer.New(),
	})
	require.NoError(t, err)
	t.Cleanup(group.Close)
	return group, group.Pools()[0]
}

func TestASlowStatementOnTheOnlyConnectionSucceeds(t *testing.T) {
	t.Parallel()
	database := limitedDatabase(t, 1)
	_, pool := onePool(t, 1, database, database)

	_, err := pool.Exec(t.Context(), outlastSilence)
	require.NoError(t, err)
}

func TestABusyPoolerIsNotSilentButOneWithAFrozenServerIs(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	proxy := pgtest.NewProxy(t, pgtest.New(t, pgtest.Empty()).URL)
	pooler := pgtest.NewPgBouncerWith(t, proxy.URL(), "default_pool_size = 1")
	group, pool := onePool(t, 2, pooler, proxy.URL())
	hold(t, pool, 2)()

	_, err := pool.Exec(t.Context(), outlastSilence)
	require.NoError(t, err, "the ping waited in the pooler")

	proxy.Blackhole(true)
	_, err = pool.Exec(t.Context(), "select 1")
	require.Error(t, err)
	require.Never(t, func() bool { return group.SilentSince().IsZero() }, 6*time.Second, 10*time.Millisecond)

	proxy.Blackhole(false)
	require.Eventually(t, func() bool { return pool.Ping(t.Context()) == nil }, time.Minute, 10*time.Millisecond)
}

func TestTheNextHostReplacesASilentOne(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty()).URL
	first, second := pgtest.NewProxy(t, database), pgtest.NewProxy(t, database)
	both, err := url.Parse(first.URL())
	require.NoError(t, err)
	next, err := url.Parse(second.URL())
	require.NoError(t, err)
	both.Host += "," + next.Host
	group, pool := onePool(t, 1, both.String(), both.String())
	conn, err := pool.Acquire(t.Context())
	require.NoError(t, err)

	first.Blackhole(true)
	require.ErrorIs(t, conn.Ping(t.Context()), pgconnect.ErrSilent)
	conn.Release()

	require.Eventually(t, func() bool { return pool.Ping(t.Context()) == nil }, time.Minute, 10*time.Millisecond)
	require.Zero(t, group.SilentSince())
}
