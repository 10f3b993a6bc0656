package broker

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/broker/wireid"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func appending(sql string) bool { return strings.Contains(sql, "insert into waggle.segment") }

func claims(sql string) bool {
	return strings.Contains(sql, "-- Flush (c), second half") && !appending(sql)
}

// Whatever becomes of the connection at the commit: queued means stored, once, and nothing is stored twice.
func TestALostCommitIsFoundOut(t *testing.T) {
	t.Parallel()
	for name, moment := range map[string]pgtest.Moment{"before the server": pgtest.BeforeServer, "before the answer": pgtest.BeforeAnswer} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tb := newBundle(t, 0)
			proxy := pgtest.NewProxy(t, tb.database.URL)
			b := tb.addAt(proxy.URL())
			other := tb.add()
			conn := tb.connect()
			tb.push(b, "q", "p", 0, 5)
			for round := range 4 {
				tb.push(other, "q", "p", 1000+round, 1001+round) // the head moves, so the place must be found out
				fired := proxy.CutOnSync(moment, appending)
				from := 10 * (round + 1)
				var items []PushItem
				for i := from; i < from+5; i++ {
					items = append(items, item("q", "p", i), PushItem{Queue: "q", Partition: "other", Payload: []byte("1")})
				}
				results := b.Push(t.Context(), DefaultTenant, "", items)
				<-fired
				again := b.Push(t.Context(), DefaultTenant, "", items[:1])
				for _, r := range results {
					require.Equal(t, Queued, r.Status, "the outcome can be found out")
				}
				require.Equal(t, Duplicate, again[0].Status)
				require.Equal(t, results[0].MessageID, again[0].MessageID)
				require.Equal(t, int64(5+4+10*4), tb.count(conn, "select sum(count) from waggle.segment")+int64((3-round)*11))
			}
			req := request("q")
			req.Pinned, req.Partition = true, "p"
			answer := tb.pop(b, req)
			require.Len(t, payloads(answer), 5+4+20)
			require.Equal(t, `{"n":14}`, payloads(answer)[10])
		})
	}
}

// A crash forgets transactions of which nothing was on disk. Their ids are given out again, and then such an id counts as committed.
func TestACommitThatACrashHasLostIsNotTakenForAnothers(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, map[string]string{"autovacuum": "off"})
	tb := newBundleOn(t, 0, server)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	push := func(b *Broker, i PushItem) bool {
		r := b.Push(context.Background(), DefaultTenant, "", []PushItem{i})[0]
		if r.NotStored() {
			t.Errorf("a commit in doubt was reported as not stored: %v", r.Cause)
		}
		return r.Status == Queued
	}
	transact := func(b *Broker, i PushItem) bool {
		_, err := b.Transact(context.Background(), Transaction{Tenant: DefaultTenant, Operations: []Operation{{Push: &i}}})
		return err == nil
	}
	for name, test := range map[string]struct {
		send    func(*Broker, PushItem) bool
		commits func(sql string) bool
		others  string // the partition to which another transaction of that id writes, empty for none
		stored  bool
		records int64
	}{
		"a push, no other yet":                     {push, appending, "", true, 2},
		"a push, the other elsewhere":              {push, appending, "elsewhere", true, 2},
		"a push, the other to the same partition":  {push, appending, "p", false, 2},
		"a transaction, whatever the other one is": {transact, func(sql string) bool { return sql == "commit" }, "elsewhere", false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			b := tb.addAt(proxy.URL(), quiet)
			tb.push(b, name, "p", 0, 1)
			tb.push(b, name, "elsewhere", 0, 1)
			conn := tb.connect()
			writer := int(tb.count(conn, "select pid from pg_stat_activity where backend_type = 'walwriter'"))
			require.NoError(t, syscall.Kill(writer, syscall.SIGSTOP)) // so that only a commit puts anything on disk
			var lost int64
			fired := proxy.CutOnSync(pgtest.BeforeServer, func(sql string) bool {
				if !test.commits(sql) {
					return false
				}
				lost = tb.count(conn, "select max(backend_xid::text::bigint) from pg_stat_activity")
				server.Kill()
				return syscall.Kill(writer, syscall.SIGKILL) == nil
			})
			said := make(chan bool, 1)
			go func() { said <- test.send(b, item(name, "p", 1)) }()
			<-fired
			proxy.Redirect(t, "postgres://127.0.0.1:1") // the broker cannot ask until the id is given out again
			server.Start()
			conn = tb.connect()
			for given := int64(0); test.others != "" && given < lost; {
				tx, err := conn.Begin(t.Context())
				require.NoError(t, err)
				given = tb.count(conn, "select pg_current_xact_id()::text::bigint")
				require.LessOrEqual(t, given, lost, "the id was on disk")
				if given == lost {
					_, err = tx.Exec(t.Context(), `insert into waggle.segment
						select s.partition_id, 1, clock_timestamp(), s.count, s.size, s.format, s.ids, s.body
						from waggle.segment s join waggle.partition p on p.id = s.partition_id join waggle.queue q on q.id = p.queue_id
						where q.name = $1 and p.name = $2`, name, test.others)
					require.NoError(t, err)
				}
				require.NoError(t, tx.Commit(t.Context()))
			}
			proxy.Redirect(t, tb.database.URL)
			require.Equal(t, test.stored, <-said)
			require.Equal(t, test.records, tb.count(conn, `select sum(s.count) from waggle.segment s join waggle.partition p on p.id = s.partition_id
				join waggle.queue q on q.id = p.queue_id where q.name = $1 and p.name = 'p'`, name))
		})
	}
}

// A claim whose commit got no answer holds its lease for nobody: it is given back at once.
func TestALostClaimIsGivenBack(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	tb.push(b, "q", "p", 0, 3)
	tb.pop(b, PopRequest{Tenant: DefaultTenant, Queue: "q", Group: "g"}) // everything is warm
	fired := proxy.CutOnSync(pgtest.BeforeAnswer, claims)
	req := request("q")
	req.Wait = true
	answer := tb.pop(b, req) // within hangLimit, long before the lease would expire
	<-fired
	require.Equal(t, numbers(0, 3), payloads(answer))
	require.Equal(t, 1, answer.Parts[0].Attempt, "it was not a delivery")
}

// An ack that is committed though its answer is lost is no failure: its messages never come again.
func TestALostAckIsFoundOut(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	tb.push(b, "q", "p", 0, 3)
	answer := tb.pop(b, request("q"))
	acks := acksOf(answer, AckCompleted)
	lose := func(acks []AckItem, released bool) {
		t.Helper()
		fired := proxy.CutOnSync(pgtest.BeforeAnswer, func(sql string) bool { return strings.Contains(sql, "-- Flush (c), first half") })
		for _, r := range b.Ack(t.Context(), DefaultTenant, QueueMode, acks) {
			require.Equal(t, AckResult{Success: true, LeaseReleased: released}, r)
		}
		<-fired
	}
	lose(acks[:1], false)
	lose(acks[1:], true)
	for i := range acks {
		acks[i].Lease = ""
	}
	for _, r := range b.Ack(t.Context(), DefaultTenant, QueueMode, acks) {
		require.Equal(t, AckResult{Success: true, Noop: true}, r)
	}
	require.Nil(t, tb.pop(b, request("q")))
}

// The messages of an encrypted queue are acknowledged for the consumer once they are read. Then they are nobody else's.
func TestAutoAckFindsOutALostAck(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL(), withKeys(t, firstKey))
	tb.encrypt(b, "q", true)
	tb.push(b, "q", "p", 0, 3)
	fired := proxy.CutOnSync(pgtest.BeforeAnswer, func(sql string) bool { return strings.Contains(sql, "-- Flush (c), first half") })
	req := request("q")
	req.AutoAck = true
	require.Equal(t, numbers(0, 3), payloads(tb.pop(b, req)))
	<-fired
	require.Nil(t, tb.pop(b, req))
}

// A commit that did not reach its standbys may be read here, and a failover would lose it.
func TestNothingIsADuplicateBeforeItsStandbysHaveIt(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	tb := newBundleOn(t, 1, server)
	b := tb.brokers[0]
	admin, err := pgtest.Connect(t.Context(), server.SuperURL())
	require.NoError(t, err)
	t.Cleanup(func() { admin.Close(context.Background()) })
	demand := func(standbys string) {
		for _, sql := range []string{"alter system set synchronous_standby_names = '" + standbys + "'", "select pg_reload_conf()"} {
			_, err := admin.Exec(t.Context(), sql)
			require.NoError(t, err)
		}
	}
	tb.push(b, "q", "p", 0, 1)
	demand("nobody")
	again := make(chan PushResult, 1)
	require.Eventually(t, func() bool { // the server follows a little later
		go func() { again <- b.Push(context.Background(), DefaultTenant, "", []PushItem{item("q", "p", 0)})[0] }()
		const waiting = "select count(*) from pg_stat_activity where wait_event = 'SyncRep'"
		var isWaiting bool
		testkit.Eventually(t, "a response, or a wait for the standby", func() bool {
			isWaiting = len(again) == 0 && tb.count(admin, waiting) > 0
			return isWaiting || len(again) > 0
		})
		if isWaiting {
			return true
		}
		<-again
		return false
	}, 30*time.Second, 10*time.Millisecond)
	demand("")
	require.Equal(t, Duplicate, (<-again).Status)
}

// As long as its commit was not sent, a transaction on a broken connection is begun anew.
func TestATransactionOutlivesItsConnection(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	proxy := pgtest.NewProxy(t, tb.database.URL)
	b := tb.addAt(proxy.URL())
	tb.push(b, "in", "p", 0, 1)
	push := item("out", "p", 0)
	operations := append(acking(tb.pop(b, request("in")), "", AckCompleted), Operation{Push: &push})
	fired := proxy.CutOn(pgtest.BeforeServer, func(sql string) bool { return strings.Contains(sql, "-- Bundle") })
	_, err := tb.transact(b, operations...)
	require.NoError(t, err)
	<-fired
	require.Equal(t, numbers(0, 1), payloads(tb.pop(b, request("out"))))
}

// Without a database nothing is said to be stored, and no pop is told that there is nothing.
func TestWithoutADatabaseNothingIsPromised(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, nil)
	tb := newBundleOn(t, 1, server)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))
	const timeout = 3 * time.Second
	earliestDeadline := time.Now().Add(timeout)
	waiting := make(chan error, 1)
	go func() {
		req := request("q")
		req.Wait, req.Timeout = true, timeout
		_, err := b.Pop(context.Background(), req)
		waiting <- err
	}()
	tb.await("the pop to park", func() bool { return b.Parked() == 1 || len(waiting) > 0 })
	server.Stop()
	stoppedFirst := time.Now().Before(earliestDeadline)
	require.Equal(t, Failed, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 1)})[0].Status)
	require.Equal(t, Failed, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("new", "p", 1)})[0].Status)
	started := time.Now()
	_, err := b.Pop(t.Context(), request("q"))
	require.True(t, contract.IsUnavailable(err), "%v", err)
	err = <-waiting
	if stoppedFirst { // otherwise the database may still have confirmed an empty answer
		require.Error(t, err)
	}
	require.Less(t, time.Since(started), hangLimit)
	_, err = b.Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: "q"})
	require.True(t, contract.IsUnavailable(err), "%v", err)
	lease, err := wireid.Lease(time.Now(), 1)
	require.NoError(t, err)
	_, err = b.Extend(t.Context(), DefaultTenant, lease.String(), 10)
	require.True(t, contract.IsUnavailable(err), "%v", err)
	server.Start()
	require.Eventually(t, func() bool {
		return b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 2)})[0].Status == Queued
	}, 30*time.Second, 20*time.Millisecond)
	require.Equal(t, numbers(2, 3), payloads(tb.pop(b, request("q"))))
}

// A database that was finalized for newer builds takes nothing from this one, and says so.
func TestARaisedFloorFailsTheFlush(t *testing.T) {
	t.Parallel()
	raised := make(chan struct{}, 100)
	tb := newBundle(t, 1, quiet, func(c *Config) { c.FloorRaised = func() { raised <- struct{}{} } })
	b := tb.brokers[0]
	conn := tb.connect()
	tb.push(b, "q", "p", 0, 1)
	answer := tb.pop(b, request("q"))
	_, err := conn.Exec(t.Context(), "update waggle.gate set record_floor = 99")
	require.NoError(t, err)
	require.Equal(t, Failed, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", 1)})[0].Status)
	<-raised
	require.Equal(t, textFailed, b.Ack(t.Context(), DefaultTenant, QueueMode, acksOf(answer, AckCompleted))[0].Error)
	require.Equal(t, textFailed, b.Ack(t.Context(), DefaultTenant, QueueMode, acksOf(answer, AckFailed))[0].Error)
	_, err = b.DeleteQueue(t.Context(), DefaultTenant, "q")
	require.ErrorIs(t, err, pg.ErrFloor)
	require.Equal(t, int64(1), tb.count(conn, "select count(*) from waggle.segment"))
}

// One item that the database refuses does not take the others of its flush with it.
func TestARefusedItemFailsAlone(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, quiet, func(c *Config) { c.Lanes = 1 })
	b := tb.brokers[0]
	conn := tb.connect()
	tb.push(b, "q", "good", 0, 1)
	tb.push(b, "q", "bad", 0, 1)
	bad := tb.count(conn, "select id from waggle.partition where name = 'bad'")
	_, err := conn.Exec(t.Context(), fmt.Sprintf("alter table waggle.segment add constraint refused check (partition_id <> %d or base_offset = 0)", bad))
	require.NoError(t, err)
	var wg sync.WaitGroup
	for i := range 20 {
		wg.Go(func() {
			want, partition := Queued, "good"
			if i%4 == 0 {
				want, partition = Failed, "bad"
			}
			require.Equal(t, want, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", partition, 1+i)})[0].Status)
		})
	}
	wg.Wait()
}
