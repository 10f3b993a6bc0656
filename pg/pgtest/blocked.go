package pgtest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/retry"
)

// AwaitBlocked waits until a backend is blocked on a lock by the backend with pid holder, and returns the blocked backend's
// pid. It fails the test after 30 seconds.
func AwaitBlocked(t testing.TB, url string, holder uint32) (pid uint32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	conn, err := Connect(ctx, url)
	require.NoError(t, err)
	defer conn.Close(ctx)
	delays := retry.Policy{Initial: time.Millisecond, Max: 20 * time.Millisecond}.Start()
	for {
		err := conn.QueryRow(ctx, "select pid from pg_locks where not granted and $1 = any(pg_blocking_pids(pid))", holder).Scan(&pid)
		if err == nil {
			return pid
		}
		if errors.Is(err, pgx.ErrNoRows) {
			err = delays.Wait(ctx)
		}
		require.NoError(t, err, "wait for backend %d to block another", holder)
	}
}
