package pgconnect_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/multitracer"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/internal/storage/pgconnect"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// twoPools opens two pools of six connections each.
func twoPools(t *testing.T, url string, limit int) (group *pgconnect.Group, a, b *pgconnect.Pool) {
	t.Helper()
	config := pgconnect.PoolConfig{Size: 6, URL: func() string { return url }, Configure: func(*pgx.ConnConfig) {}, Tracer: multitracer.New()}
	group, err := pgconnect.NewGroup(t.Context(), limit, config, config)
	require.NoError(t, err)
	t.Cleanup(group.Close)
	return group, group.Pools()[0], group.Pools()[1]
}

func execute(t *testing.T, url, sql string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url)
	require.NoError(t, err)
	defer conn.Close(t.Context())
	_, err = conn.Exec(t.Context(), sql)
	require.NoError(t, err)
}

// limitedDatabase returns the URL of a database with a connection limit, -1 for none.
func limitedDatabase(t *testing.T, limit int) string {
	t.Helper()
	db := pgtest.New(t, pgtest.Empty())
	execute(t, db.SuperURL, fmt.Sprintf("alter database %q connection limit %d", db.Name, limit))
	require.Eventually(t, func() bool { // the superuser's session counts until it has ended
		conn, err := pgx.Connect(t.Context(), db.URL)
		return err == nil && conn.Close(t.Context()) == nil
	}, time.Minute, 10*time.Millisecond)
	return db.URL
}

func hold(t *testing.T, pool *pgconnect.Pool, n int) (release func()) {
	t.Helper()
	var held []*pgxpool.Conn
	release = func() {
		for _, conn := range held {
			conn.Release()
		}
	}
	t.Cleanup(release)
	for range n {
		conn, err := pool.Acquire(t.Context())
		require.NoError(t, err)
		held = append(held, conn)
	}
	return release
}

func TestRequestsWaitAtALimit(t *testing.T) {
	t.Parallel()
	for name, limit := range map[string]struct{ server, own int }{"server": {3, 0}, "cap": {-1, 3}, "cap above server": {3, 5}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			group, a, _ := twoPools(t, limitedDatabase(t, limit.server), limit.own)
			hold(t, a, 2)()
			var requests errgroup.Group
			for i := range 200 {
				requests.Go(func() error {
					return group.Pools()[i%2].QueryRow(t.Context(), "select 1 from pg_sleep(0.002)").Scan(new(int))
				})
			}
			require.NoError(t, requests.Wait())
		})
	}
}

func TestCapReservesASlotForEachPoolAndSharesTheRest(t *testing.T) {
	t.Parallel()
	group, a, b := twoPools(t, limitedDatabase(t, -1), 4)
	release := hold(t, a, 3)
	short, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	require.ErrorIs(t, a.Ping(short), context.DeadlineExceeded)
	require.NoError(t, b.Ping(t.Context()))
	release()

	hold(t, b, 3)()
	require.LessOrEqual(t, a.Stat().TotalConns(), int32(1))

	giveBack, err := group.Borrow(t.Context())
	require.NoError(t, err)
	require.LessOrEqual(t, b.Stat().TotalConns(), int32(2))
	giveBack()
	hold(t, b, 3)
}

func TestIdleConnectionsAreTakenOverAtTheServerLimit(t *testing.T) {
	t.Parallel()
	url := limitedDatabase(t, 3)
	group, a, b := twoPools(t, url, 0)
	hold(t, a, 3)()
	hold(t, b, 2)()
	require.NoError(t, group.ConnectOutside(t.Context(), func() error {
		conn, err := pgx.Connect(t.Context(), url)
		if err != nil {
			return err
		}
		return conn.Close(t.Context())
	}))
}

func TestConnectionsOfABurstAreClosed(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	_, pool, _ := twoPools(t, limitedDatabase(t, -1), 0)
	hold(t, pool, 4)()
	require.Eventually(t, func() bool {
		return pool.Ping(t.Context()) == nil && pool.Stat().TotalConns() == 1
	}, time.Minute, 100*time.Millisecond)
}

func TestABusyPoolKeepsItsConnectionsLonger(t *testing.T) {
	t.Parallel()
	group, pool, _ := twoPools(t, limitedDatabase(t, -1), 0)
	hold(t, pool, 4)()
	trim := group.ManualTrim()
	serve := func(intervals int) {
		for range intervals {
			for range pgconnect.BusyRequests {
				hold(t, pool, 1)()
			}
			trim()
		}
	}

	serve(pgconnect.BusyTrims - 1)
	require.EqualValues(t, 4, pool.Stat().TotalConns())

	serve(pgconnect.BusyTrims + 1)
	require.Eventually(t, func() bool { return pool.Stat().TotalConns() < 4 }, time.Minute, time.Millisecond)
}
