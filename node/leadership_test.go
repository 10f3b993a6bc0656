package node_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// The brokers do not hear each other and take each other for dead, while all of them reach the database. The leader goes
// on: the mesh's word alone ends nobody.
func TestAHealthyLeaderOutlivesACutMesh(t *testing.T) {
	t.Parallel()
	c, cut := startBehindRelays(t, pgtest.New(t).URL, 2)
	leader, epoch, _ := c.AwaitLeader(t, c[0], 0)
	follower := c.Others(leader)[0]
	cut(true)
	testkit.Eventually(t, "the follower takes the leader for dead", func() bool {
		return follower.Metric(t, `waggle_mesh_peers{state="dead"}`) == 1
	})
	won := follower.Metric(t, `waggle_leader_campaigns_total{outcome="held"}`)
	// Longer than a leader may be silent in the database, so that one that had been is found out.
	testkit.Eventually(t, "the follower has tried for the lock some more times", func() bool {
		return follower.Metric(t, `waggle_leader_campaigns_total{outcome="held"}`) >= won+7
	})
	now := follower.Leader(t)
	require.Equal(t, leader.Name, *now.Name)
	require.Equal(t, epoch, *now.Epoch)
	require.Equal(t, 1.0, leader.Metric(t, "waggle_leader_is_leader"))
	require.Equal(t, 1.0, follower.Metric(t, `waggle_mesh_peers{state="dead"}`), "it was taken for dead all the time")
	require.NotContains(t, follower.Log.String(), "WG0208")
	cut(false)
	c.AwaitMesh(t)
}

// startBehindRelays starts brokers whose mesh the returned function cuts apart, or joins again.
func startBehindRelays(t *testing.T, database string, count int) (c testkit.Cluster, cut func(apart bool)) {
	var relays []*testkit.Relay
	for i := range count {
		r, settings := testkit.StartRelay(t)
		m := testkit.NewMember(t, fmt.Sprint("broker-", i+1), database, settings...)
		m.Launch(t)
		relays, c = append(relays, r), append(c, m)
	}
	for _, m := range c {
		m.AwaitListening(t)
	}
	c.AwaitMesh(t)

	return c, func(apart bool) {
		for _, r := range relays {
			r.Cut(apart)
		}
	}
}

// A frozen broker keeps its connections. The others have a leader all the same, and the thawed one does not lead.
func TestAFrozenLeaderIsReplaced(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 3, "WAGGLE_RETENTION_INTERVAL=200ms")
	c.AwaitMesh(t)
	frozen, epoch, _ := c.AwaitLeader(t, c[0], 0)
	rest := c.Others(frozen)
	frozen.Signal(syscall.SIGSTOP)
	t.Cleanup(func() { frozen.Signal(syscall.SIGCONT) })
	next, nextEpoch, took := rest.AwaitLeader(t, rest[0], epoch)
	t.Logf("%s leads %v after %s froze", next.Name, took, frozen.Name)
	require.Equal(t, epoch+1, nextEpoch)
	testkit.Eventually(t, "a peer, and not the lease, has ended its session", func() bool {
		return countLogged(rest, "WG0208") > 0
	})
	frozen.Signal(syscall.SIGCONT)
	frozen.Log.Await(t, `"code":"WG0204"`)
	testkit.Eventually(t, "one of them leads", func() bool {
		sum := 0.0
		for _, m := range c {
			sum += m.Metric(t, "waggle_leader_is_leader")
		}
		return sum == 1
	})
	require.Zero(t, frozen.Metric(t, "waggle_leader_is_leader"))
	requireRetention(t, frozen, "after the leader was frozen")
}

func countLogged(c testkit.Cluster, code string) (lines int) {
	for _, m := range c {
		lines += strings.Count(m.Log.String(), `"code":"`+code+`"`)
	}
	return lines
}
