package node_test

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// When the leader goes, another leads, and goes on with the work. The times that are promised are measured by
// `make test-leader`; here the machine may be busy.
func TestAnotherLeads(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 3, "WAGGLE_RETENTION_INTERVAL=200ms")
	c.AwaitMesh(t)
	survivorOf := func(leader *testkit.Member) *testkit.Member {
		if c[0] == leader {
			return c[1]
		}
		return c[0]
	}
	leader, epoch, _ := c.AwaitLeader(t, c[0], 0)
	requireRetention(t, survivorOf(leader), "under the first leader")

	for _, end := range []struct {
		name   string
		signal syscall.Signal
	}{
		{"killed", syscall.SIGKILL},
		{"told to stop", syscall.SIGTERM},
	} {
		survivor, gone := survivorOf(leader), leader
		gone.Signal(end.signal)
		var took time.Duration
		leader, epoch, took = c.AwaitLeader(t, survivor, epoch)
		t.Logf("%s: %s leads %v later", end.name, leader.Name, took)
		require.NotEqual(t, gone.Name, leader.Name)
		require.Equal(t, 1.0, leader.Metric(t, "waggle_leader_is_leader"))
		if end.signal == syscall.SIGTERM {
			require.Zero(t, gone.ExitCode(t, testkit.Timeout))
		} else {
			<-gone.Done
		}
		requireRetention(t, survivor, "after the leader was "+end.name)
		gone.Restart(t)
		require.Zero(t, gone.Metric(t, "waggle_leader_is_leader"))
	}
}

// requireRetention stores messages that retention has to take away, and waits until it did.
func requireRetention(t *testing.T, m *testkit.Member, when string) {
	t.Helper()
	cl := testkit.NewClient(t, m.URL)
	queue := fmt.Sprint("kept for a second ", when)
	_, err := cl.Push(t.Context(), []client.Item{{Queue: queue}, {Queue: queue}})
	require.NoError(t, err)
	pop := func(group string) *client.PopAnswer {
		got, err := cl.Pop(t.Context(), client.PopRequest{Queue: queue, Group: group, Mode: "all"})
		require.NoError(t, err)
		return got
	}
	require.Len(t, pop("before").Messages, 2)

	_, err = cl.Configure(t.Context(), client.Configuration{
		Queue: queue, Options: map[string]any{"retentionEnabled": true, "retentionSeconds": 1},
	})
	require.NoError(t, err)
	attempt := 0
	testkit.Eventually(t, "retention takes the messages away "+when, func() bool {
		attempt++
		return pop(fmt.Sprint("after-", attempt)) == nil
	})
}
