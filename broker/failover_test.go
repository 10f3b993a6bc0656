package broker

import (
	"context"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// A standby that has not heard of a partition gives the id of its row to another one. What waits for the old one must not get there.
func TestAPushThatWaitsThroughAFailoverKeepsToItsQueue(t *testing.T) {
	if testing.Short() {
		t.Skip("needs a standby")
	}
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	tb := newBundleOn(t, 0, server)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL(), quiet)
	tb.configure(b, "mine", map[string]any{"leaseTime": 60})
	tb.configure(b, "theirs", map[string]any{"leaseTime": 60})
	standby := pgtest.NewStandby(t, server)
	standby.Lag()
	tb.push(b, "mine", "x", 0, 1)
	lost := cachedPartition(b, "mine", "x")

	fired := proxy.CutOnSync(pgtest.BeforeServer, func(sql string) bool {
		if !appending(sql) {
			return false
		}
		server.Kill()
		return true
	})
	push := func(i PushItem) <-chan PushStatus {
		status := make(chan PushStatus, 1)
		go func() { status <- b.Push(context.Background(), DefaultTenant, "", []PushItem{i})[0].Status }()
		return status
	}
	doubtful := push(item("mine", "x", 1))
	<-fired
	withID, withoutID := push(item("mine", "x", 2)), push(PushItem{Queue: "mine", Partition: "x", Payload: []byte(`{"n":3}`)})
	require.Eventually(t, func() bool {
		return b.Batching().Waiting == 2
	}, 30*time.Second, time.Millisecond)

	standby.Promote()
	there := tb.database.On(standby.Server)
	other := tb.addAt(there, quiet)
	tb.configure(other, "theirs", map[string]any{"leaseTime": 60})

	// The first broker on the new server has skipped the lost IDs. The push must be safe without that.
	conn, err := pgtest.Connect(t.Context(), there)
	require.NoError(t, err)
	const rewind = "select setval(pg_get_serial_sequence('waggle.partition', 'id'), $1, false)"
	_, err = conn.Exec(t.Context(), rewind, lost.ID)
	require.NoError(t, err)
	require.NoError(t, conn.Close(t.Context()))
	tb.push(other, "theirs", "y", 100, 101)
	made := cachedPartition(other, "theirs", "y")
	require.Equal(t, lost.ID, made.ID, "this is about an id that is given twice")
	proxy.Redirect(t, there)
	<-doubtful
	require.Equal(t, Queued, <-withID)
	require.Equal(t, Queued, <-withoutID)
	require.Equal(t, numbers(100, 101), payloads(tb.pop(other, request("theirs"))))
	require.Subset(t, payloads(tb.pop(other, request("mine"))), numbers(2, 4))
}

// With synchronous_commit off, a server that comes back from a crash lacks the last that it had acknowledged.
func TestWhatACrashHasLostIsNotRemembered(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, map[string]string{"autovacuum": "off", "synchronous_commit": "off"})
	tb := newBundleOn(t, 1, server)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	conn := tb.connect()
	_, err := conn.Exec(t.Context(), `set synchronous_commit = on;
		create function relax() returns trigger language plpgsql as 'begin set local synchronous_commit = off; return null; end';
		create trigger relax after insert on waggle.segment execute function relax()`) // brokers override the server's setting
	require.NoError(t, err)
	writer := int(tb.count(conn, "select pid from pg_stat_activity where backend_type = 'walwriter'"))
	require.NoError(t, syscall.Kill(writer, syscall.SIGSTOP))
	tb.push(b, "q", "p", 1, 5)
	server.Kill()
	require.NoError(t, syscall.Kill(writer, syscall.SIGKILL))
	server.Start()
	require.Equal(t, int64(1), tb.count(tb.connect(), "select sum(count) from waggle.segment"), "this is about messages that are lost")

	var again []PushResult
	require.Eventually(t, func() bool { // the first ones may meet dead connections
		again = b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 1), item("q", "p", 2)})
		return again[0].Status != Failed
	}, 30*time.Second, time.Millisecond)
	require.Equal(t, []PushStatus{Queued, Queued}, []PushStatus{again[0].Status, again[1].Status})
	require.Equal(t, numbers(0, 3), payloads(tb.pop(b, request("q"))))
}

// Its call begins anew, so nobody would get what it takes.
func TestAClaimThatWaitsThroughAFailoverTakesNothing(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	pop := func(queue string) <-chan []string {
		req := request(queue)
		req.AutoAck, req.Wait, req.Timeout = true, true, longWait
		got := make(chan []string, 1)
		go func() {
			answer, _ := b.Pop(context.Background(), req)
			got <- payloads(answer)
		}()
		return got
	}
	for _, queue := range []string{"first", "second"} {
		tb.push(b, queue, "p", 0, 1)
		require.Equal(t, numbers(0, 1), <-pop(queue)) // everything is warm
		tb.push(b, queue, "p", 1, 5)
	}
	proxy.Blackhole(true)
	pop("first")
	require.Eventually(t, func() bool { return b.db.Stats()["flush"].AcquiredConns() == 1 },
		30*time.Second, time.Millisecond)
	second := pop("second")
	require.Eventually(t, func() bool {
		return b.Batching().Waiting == 1
	}, 30*time.Second, time.Millisecond)
	b.forget()
	proxy.Blackhole(false)
	require.Equal(t, numbers(1, 5), <-second)
}
