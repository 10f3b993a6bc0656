package node_test

import (
	"net/http"
	"testing"
	"time"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// Crashes of brokers at random moments under load cost nothing.
func TestKillsLoseNothing(t *testing.T) {
	t.Parallel()
	killUnderLoad(t, 8)
}

func TestTwentyKillsLoseNothing(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	killUnderLoad(t, 20)
}

func killUnderLoad(t *testing.T, kills int) {
	c := testkit.StartCluster(t, pgtest.New(t).URL, 3)
	w := ledger.Start(t, "orders", c.URLs(), 6, 3)
	for n := range kills {
		testkit.Pause(50*time.Millisecond, 400*time.Millisecond)
		victim := c[n%len(c)]
		victim.Kill()
		if n%4 == 3 {
			// For a moment only one is left.
			other := c[(n+1)%len(c)]
			other.Kill()
			other.Launch(t)
			defer other.AwaitListening(t)
		}
		victim.Restart(t)
	}
	for _, m := range c {
		m.AwaitListening(t)
	}
	w.Finish(t, true)
}

// A restart of PostgreSQL, orderly or as after a crash, loses nothing, and every broker recovers from it.
func TestPostgresRestartsLoseNothing(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	c := testkit.StartCluster(t, pgtest.New(t, pgtest.On(server)).URL, 3)
	for name, stop := range map[string]func(){"fast": server.Stop, "immediate": server.Kill} {
		w := ledger.Start(t, "orders-"+name, c.URLs(), 4, 3)
		testkit.Pause(300*time.Millisecond, 600*time.Millisecond)
		stop()
		testkit.Pause(200*time.Millisecond, 400*time.Millisecond)
		server.Start()
		back := time.Now()
		for _, m := range c {
			alone := testkit.NewClient(t, m.URL)
			testkit.Eventually(t, m.Name+" stores again", func() bool {
				results, err := alone.Push(t.Context(), []client.Item{{Queue: "probe-" + name, Partition: m.Name}})
				return err == nil && results[0].Status == client.Queued
			})
			testkit.Eventually(t, m.Name+" delivers again", func() bool {
				got, err := alone.Pop(
					t.Context(),
					client.PopRequest{Queue: "probe-" + name, Partition: m.Name, AutoAck: true},
				)
				return err == nil && got != nil
			})
			testkit.Eventually(t, m.Name+" is healthy again", func() bool {
				return testkit.Call(t, http.MethodGet, m.URL+"/health", "").Status == http.StatusOK
			})
		}
		took := time.Since(back)
		t.Logf("%s: all three worked again %v after PostgreSQL did", name, took)
		testkit.Pause(200*time.Millisecond, 400*time.Millisecond)
		// A lease that was committed asynchronously may be lost in a crash of the server: that is one redelivery.
		w.Finish(t, name == "fast")
	}
}
