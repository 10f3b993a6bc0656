package node_test

import (
	"context"
	"fmt"
	"net/http"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

const freezeRounds = 10

// The time from the freeze of a broker that holds a row until another has served the requests that waited for it.
func TestFreezeTimesOfLocks(t *testing.T) {
	requireLeaderSuite(t)
	for name, row := range contendedRows {
		t.Run(name, func(t *testing.T) {
			c := startContention(t, row)
			var times []time.Duration
			for range freezeRounds {
				testkit.Pause(0, time.Second) // so that the freeze falls anywhere between two beacons
				times = append(times, c.outlastFreeze(t))
			}
			requireTimesBelow(t, 2*time.Second, name, times)
		})
	}
}

// The time from the freeze of a leader until a timer, an outbox row and the end of a sleep have all been delivered.
// The leader freezes inside a job transaction, which the next epoch has to wait for.
func TestFreezeTimesOfLeaderWork(t *testing.T) {
	requireLeaderSuite(t)
	database := pgtest.New(t, pgtest.Finalized())
	c := testkit.StartCluster(t, database.URL, 3, "WAGGLE_RETENTION_INTERVAL=200ms")
	fence := &contention{
		row: contendedRow{
			lock:    "select from waggle.leader for update",
			request: func(context.Context, *client.Client) error { return nil }, // the leader's jobs need no request
		},
		watcher: testkit.ConnectTo(t, database.SuperURL), holder: testkit.ConnectTo(t, database.URL),
	}
	declared := testkit.Call(t, http.MethodPost, c[0].URL+"/api/v1/tasks/declare", `{"app":"shop"}`)
	require.Equal(t, http.StatusOK, declared.Status, declared.Body)

	var times []time.Duration
	for round := range freezeRounds {
		c.AwaitMesh(t)
		testkit.Pause(0, time.Second)
		leader, _, _ := c.AwaitLeader(t, c[0], 0)
		t.Cleanup(func() { leader.Signal(syscall.SIGCONT) })

		fence.frozen = leader
		_, frozenAt := fence.freezeInLock(t)
		awaitLeaderWork(t, c.Others(leader)[0], fence.holder, fmt.Sprint(round))
		times = append(times, time.Since(frozenAt))

		leader.Signal(syscall.SIGCONT)
		testkit.Eventually(t, "it steps down", func() bool { return leader.Metric(t, "waggle_leader_is_leader") == 0 })
	}
	requireTimesBelow(t, 4*time.Second, "timers, outboxes, sleeps", times)
}

// awaitLeaderWork makes one of each kind of work that only a leader does, and waits for its messages.
func awaitLeaderWork(t *testing.T, m *testkit.Member, conn *pgx.Conn, id string) {
	c := testkit.NewClient(t, m.URL)
	_, err := c.Timers(t.Context(), client.TimerAfter("", time.Millisecond, client.Item{Queue: "timers-" + id}))
	require.NoError(t, err)
	testkit.RunSQL(t, conn, "insert into waggle.outbox (topic, payload) values ($1, '1')", "outbox-"+id)
	job := client.Item{Queue: "shop.normal", Headers: map[string]string{taskinfo.TaskHeader: "nap"}}
	_, err = c.Push(t.Context(), []client.Item{job})
	require.NoError(t, err)
	testkit.NextJobRun(t, c, "shop.normal").Suspend(stepinfo.KindSleep, "nap", 200*time.Millisecond)

	testkit.NextJobRun(t, c, "shop.normal").End(client.Completed)
	for _, queue := range []string{"timers-" + id, "outbox-" + id} {
		testkit.Eventually(t, queue+" has its message", func() bool {
			got, err := c.Pop(t.Context(), client.PopRequest{Queue: queue, Mode: "all", Group: "g", AutoAck: true})
			require.NoError(t, err)
			return got != nil
		})
	}
}
