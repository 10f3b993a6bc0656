package broker

import (
	"context"
	"fmt"
	"runtime/pprof"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// await polls until the condition holds.
func (tb *testBundle) await(what string, condition func() bool) {
	tb.t.Helper()
	require.Eventually(tb.t, condition, 30*time.Second, 10*time.Millisecond, "timed out waiting for %s", what)
}

// awaitLockWaiters returns once at least n sessions wait for a lock. The observer must be outside a transaction, because
// PostgreSQL caches pg_stat_activity within one.
func (tb *testBundle) awaitLockWaiters(observer *pgx.Conn, n int) {
	tb.t.Helper()
	tb.await(fmt.Sprint(n, " blocked sessions"), func() bool {
		return tb.count(observer, "select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'") >= int64(n)
	})
}

// labelGoroutines marks the goroutines that the test starts from now on, to tell them from those of parallel tests.
func (tb *testBundle) labelGoroutines() {
	pprof.SetGoroutineLabels(pprof.WithLabels(context.Background(), pprof.Labels("test", tb.t.Name())))
}

// awaitSemaphoreUsers returns once at least n labelled goroutines hold or wait for a semaphore slot. Requests
// that queue there have no connection yet, so PostgreSQL cannot report them.
func (tb *testBundle) awaitSemaphoreUsers(n int) {
	tb.t.Helper()
	tb.await(fmt.Sprint(n, " goroutines at a semaphore"), func() bool {
		var profile strings.Builder
		require.NoError(tb.t, pprof.Lookup("goroutine").WriteTo(&profile, 1))
		_, stacks, _ := strings.Cut(profile.String(), "\n")
		total := 0
		for stack := range strings.SplitSeq(stacks, "\n\n") {
			usesOne := strings.Contains(stack, "process.withSemaphores+") || strings.Contains(stack, ".TryForQueue+")
			if usesOne && strings.Contains(stack, strconv.Quote(tb.t.Name())) {
				var count int
				_, err := fmt.Sscan(stack, &count)
				require.NoError(tb.t, err)
				total += count
			}
		}
		return total >= n
	})
}
