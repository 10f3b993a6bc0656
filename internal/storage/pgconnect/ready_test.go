package pgconnect_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/pgconnect"
)

// shortPool calls later for each connection but the first.
func shortPool(t *testing.T, url string, later func(context.Context) error) (*pgconnect.Group, *pgconnect.Pool) {
	var opened atomic.Int32
	group, err := pgconnect.NewGroup(t.Context(), 0, pgconnect.PoolConfig{
		Size: 6, Short: true, URL: func() string { return url }, Configure: func(*pgx.ConnConfig) {},
		Tracer: multitracer.New(),
		AfterConnect: func(ctx context.Context, _ *pgx.Conn) error {
			if opened.Add(1) == 1 || later == nil {
				return nil
			}
			return later(ctx)
		},
	})
	require.NoError(t, err)
	t.Cleanup(group.Close)
	return group, group.Pools()[0]
}

func TestARequestDoesNotWaitForTheConnectionThatItCauses(t *testing.T) {
	t.Parallel()
	connecting := make(chan struct{}, 6)
	_, pool := shortPool(t, limitedDatabase(t, -1), func(ctx context.Context) error {
		connecting <- struct{}{}
		<-ctx.Done()
		return ctx.Err()
	})
	pool.ShareForEver()
	release := hold(t, pool, 1)

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	pinged := make(chan error, 1)
	go func() { pinged <- pool.Ping(ctx) }()
	<-connecting
	release()
	require.NoError(t, <-pinged)
}

func TestARequestLearnsWhyThePoolCannotGrow(t *testing.T) {
	t.Parallel()
	refused := errors.New("refused")
	_, pool := shortPool(t, limitedDatabase(t, -1), func(context.Context) error { return refused })
	hold(t, pool, 1)
	require.ErrorIs(t, pool.Ping(t.Context()), refused)
}

func TestReadyConnectionsAreWarmedOnceKeptAndReplaced(t *testing.T) {
	t.Parallel()
	group, pool := shortPool(t, limitedDatabase(t, -1), nil)
	trim := group.ManualTrim()
	hold(t, pool, 1)()

	var warmed atomic.Int32
	pool.KeepReady(pgconnect.Readiness{Connections: 3, Warm: func(context.Context, *pgx.Conn) { warmed.Add(1) }})
	awaitWarmed := func(count int32) {
		require.Eventually(t, func() bool {
			trim()
			return warmed.Load() == count && pool.Stat().IdleConns() == 3
		}, time.Minute, 5*time.Millisecond)
	}
	awaitWarmed(3)
	for range 3 {
		trim()
	}
	require.EqualValues(t, 3, pool.Stat().TotalConns())

	pool.Reset()
	awaitWarmed(6)
}

func TestAnEndedSessionIsPinged(t *testing.T) {
	t.Parallel()
	url := limitedDatabase(t, -1)
	_, pool := shortPool(t, url, nil)
	conn, err := pool.Acquire(t.Context())
	require.NoError(t, err)
	defer conn.Release()
	require.Equal(t, runtime.GOOS != "linux", pgconnect.NeedsPing(conn.Conn()))

	execute(t, url, fmt.Sprintf("select pg_terminate_backend(%d, 60000)", conn.Conn().PgConn().PID()))
	require.True(t, pgconnect.NeedsPing(conn.Conn()))
}
