package node_test

import (
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// The times between two leaders, 20 of each kind, against what the documents promise. It takes minutes and an otherwise
// idle machine, so it runs by `make test-leader` only.
func TestHandOverTimes(t *testing.T) {
	requireLeaderSuite(t)
	const rounds = 20
	c := testkit.StartCluster(t, pgtest.New(t).URL, 3)
	c.AwaitMesh(t)
	leader, epoch, _ := c.AwaitLeader(t, c[0], 0)
	for _, end := range []struct {
		name   string
		signal syscall.Signal
		limit  time.Duration
	}{
		{"told to stop (SIGTERM)", syscall.SIGTERM, time.Second},
		{"killed (SIGKILL)", syscall.SIGKILL, 2500 * time.Millisecond},
		{"frozen (SIGSTOP)", syscall.SIGSTOP, 3500 * time.Millisecond},
	} {
		var times []time.Duration
		for range rounds {
			gone, rest := leader, c.Others(leader)
			gone.Signal(end.signal)
			var took time.Duration
			leader, epoch, took = rest.AwaitLeader(t, rest[0], epoch)
			times = append(times, took)
			if end.signal == syscall.SIGSTOP {
				gone.Signal(syscall.SIGCONT)
				gone.Log.Await(t, `"code":"WG0204"`)
			} else {
				<-gone.Done
				gone.Restart(t)
			}
			c.AwaitMesh(t)
		}
		requireTimesBelow(t, end.limit, end.name, times)
	}
}

func requireLeaderSuite(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_LEADER") == "" {
		t.Skip("numbers take minutes and an idle machine: make test-leader")
	}
}

func requireTimesBelow(t *testing.T, limit time.Duration, name string, times []time.Duration) {
	slices.Sort(times)
	median, longest := times[len(times)/2], times[len(times)-1]
	t.Logf("%-22s p50 %7v  max %7v  of %d, limit %v", name, median.Round(time.Millisecond),
		longest.Round(time.Millisecond), len(times), limit)
	require.Less(t, longest, limit, name)
}
