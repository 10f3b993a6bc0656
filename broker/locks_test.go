package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// connect opens a plain connection to the bundle's database, for a neighbour that holds locks or counts rows.
func (tb *testBundle) connect() *pgx.Conn {
	tb.t.Helper()
	conn, err := pgtest.Connect(tb.t.Context(), tb.database.SuperURL)
	require.NoError(tb.t, err)
	tb.t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func (tb *testBundle) count(conn *pgx.Conn, query string, args ...any) (n int64) {
	tb.t.Helper()
	require.NoError(tb.t, conn.QueryRow(tb.t.Context(), query, args...).Scan(&n))
	return n
}

// hold locks the partition's row until the returned function is called.
func (tb *testBundle) hold(conn *pgx.Conn, partition string) (release func()) {
	tb.t.Helper()
	tx, err := conn.Begin(tb.t.Context())
	require.NoError(tb.t, err)
	tag, err := tx.Exec(tb.t.Context(), "select from waggle.partition where name = $1 for no key update", partition)
	require.NoError(tb.t, err)
	require.Equal(tb.t, int64(1), tag.RowsAffected())
	return func() { require.NoError(tb.t, tx.Rollback(context.Background())) }
}

// A writer that waits for the partition's lock sees what was committed while it waited.
func TestTheSameIDPushedWhileTheLockIsHeldIsStoredOnce(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	conn, observer := tb.connect(), tb.connect()
	for i := range 2 {
		tb.push(tb.brokers[i], "q", "p", i, i+1) // both brokers know the partition
	}
	for round := range 5 {
		n := 100 + round
		release := tb.hold(conn, "p")
		var wg sync.WaitGroup
		var all [2][]PushResult
		for i := range all {
			wg.Go(func() {
				all[i] = tb.brokers[i].Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "p", n), item("q", "p", 1000+10*round+i)})
			})
		}
		tb.awaitLockWaiters(observer, 2)
		release()
		wg.Wait()
		statuses := []PushStatus{all[0][0].Status, all[1][0].Status}
		require.ElementsMatch(t, []PushStatus{Queued, Duplicate}, statuses)
		require.Equal(t, all[0][0].MessageID, all[1][0].MessageID)
		require.Equal(t, []PushStatus{Queued, Queued}, []PushStatus{all[0][1].Status, all[1][1].Status}, "others are not refused")
	}
	require.Equal(t, int64(2+15), tb.count(conn, "select sum(count) from waggle.segment"))
}

// A partition that a neighbour holds stalls nobody else, and gets its own in order afterwards.
func TestAHeldPartitionIsSkipped(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, func(c *Config) { c.Lanes = 1 })
	b := tb.brokers[0]
	tb.push(b, "q", "held", 0, 1)
	tb.push(b, "q", "free", 0, 1)
	release := tb.hold(tb.connect(), "held")
	stuck := make(chan []PushResult, 20)
	for i := range 20 {
		go func() { stuck <- b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", "held", 1+i)}) }()
	}
	tb.awaitLockWaiters(tb.connect(), 1)
	for i := range 20 {
		tb.push(b, "q", "free", 1+i, 2+i)
	}
	select {
	case <-stuck:
		t.Fatal("appended without the lock")
	default:
	}
	release()
	for range 20 {
		require.Equal(t, Queued, (<-stuck)[0].Status)
	}
	tb.push(b, "q", "held", 100, 103)
	answer := tb.pop(b, PopRequest{Tenant: DefaultTenant, Queue: "q", Pinned: true, Partition: "held", Batch: 100})
	require.Len(t, payloads(answer), 24)
	require.Equal(t, numbers(100, 103), payloads(answer)[21:])
}

// Many partitions held at once must not take the connections that lanes need.
func TestManyHeldPartitionsLeaveTheLanesTheirConnections(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	conn := tb.connect()
	for i := range 12 {
		tb.push(b, "q", fmt.Sprint("held", i), 0, 1)
	}
	tb.push(b, "q", "free", 0, 1)
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select from waggle.partition where name like 'held%' for no key update")
	require.NoError(t, err)
	var wg sync.WaitGroup
	for i := range 12 {
		wg.Go(func() {
			require.Equal(t, Queued, b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", fmt.Sprint("held", i), 1)})[0].Status)
		})
	}
	tb.awaitLockWaiters(tb.connect(), b.slots.Capacity().Solo)
	for i := range 10 {
		tb.push(b, "q", "free", 1+i, 2+i)
	}
	require.NoError(t, tx.Rollback(t.Context()))
	wg.Wait()
}

// Everything at once over three brokers: pgtest fails the test if the server had to resolve a single deadlock.
func TestLockOrder(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 3)
	until := time.Now().Add(2 * time.Second)
	if testing.Short() {
		until = time.Now().Add(500 * time.Millisecond)
	}
	queue := func() string { return fmt.Sprint("q", rand.IntN(3)) }
	var wg sync.WaitGroup
	run := func(workers int, work func(b *Broker, i int)) {
		for worker := range workers {
			wg.Go(func() {
				for i := 0; time.Now().Before(until); i++ {
					work(tb.brokers[(worker+i)%3], i)
				}
			})
		}
	}
	run(6, func(b *Broker, i int) {
		var items []PushItem
		for range 20 {
			items = append(items, item(queue(), fmt.Sprint("p", rand.IntN(8)), rand.IntN(100_000)))
		}
		b.Push(t.Context(), DefaultTenant, "", items)
	})
	run(6, func(b *Broker, i int) {
		req := PopRequest{
			Tenant: DefaultTenant, Queue: queue(), Batch: 1 + rand.IntN(50), Partitions: rand.IntN(5), LeaseSeconds: 1 + rand.IntN(2),
			AutoAck: rand.IntN(8) == 0, Group: []string{"", "g", "h"}[rand.IntN(3)], SubscriptionMode: "all",
		}
		answer, err := b.Pop(t.Context(), req)
		if err != nil || answer == nil || req.AutoAck {
			return
		}
		other := tb.brokers[rand.IntN(3)]
		if rand.IntN(4) == 0 {
			_, _ = other.Extend(t.Context(), DefaultTenant, answer.Lease.String(), 2)
		}
		group := req.Group
		if group == "" {
			group = QueueMode
		}
		switch rand.IntN(6) {
		case 0:
			b.GiveBack(answer)
		case 1:
			other.Ack(t.Context(), DefaultTenant, group, acksOf(answer, AckStatus(1+rand.IntN(3))))
		default:
			other.Ack(t.Context(), DefaultTenant, group, acksOf(answer, AckCompleted))
		}
		answer.Release()
	})
	run(1, func(b *Broker, i int) {
		_, err := b.Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: queue(), Options: map[string]any{"retryLimit": i % 5}})
		require.NoError(t, err)
		testkit.Pace(5 * time.Millisecond)
	})
	run(1, func(b *Broker, i int) {
		_, err := b.DeleteQueue(t.Context(), DefaultTenant, queue())
		require.NoError(t, err)
		testkit.Pace(20 * time.Millisecond)
	})
	wg.Wait()
}

// After deletes against appends in flight every segment has a partition or is down for the purge, and nothing else of
// the queue is left.
func TestAQueueDeletedUnderAppendsLeavesNoOrphans(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 3)
	var wg sync.WaitGroup
	stop := make(chan struct{})
	for worker := range 6 {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				b := tb.brokers[worker%3]
				r := b.Push(t.Context(), DefaultTenant, "", []PushItem{item("q", fmt.Sprint("p", i%4), 1000*worker+i)})
				require.Equal(t, Queued, r[0].Status, "the queue is made again in the same call")
				if i%5 == 0 {
					_, err := b.Pop(t.Context(), PopRequest{Tenant: DefaultTenant, Queue: "q", Group: "g", SubscriptionMode: "all", Batch: 10, AutoAck: true})
					require.NoError(t, err)
				}
			}
		})
	}
	for i := range 30 {
		_, err := tb.brokers[i%3].DeleteQueue(t.Context(), DefaultTenant, "q")
		require.NoError(t, err)
		testkit.Pace(10 * time.Millisecond)
	}
	close(stop)
	wg.Wait()
	conn := tb.connect()
	require.Positive(t, tb.count(conn, "select count(*) from waggle.purge"))
	require.Zero(t, tb.count(conn, `select count(*) from waggle.segment s where not exists (select from waggle.partition p
		where p.id = s.partition_id) and not exists (select from waggle.purge u where u.partition_id = s.partition_id)`))
	require.Zero(t, tb.count(conn, `select count(*) from waggle.partition p where not exists (select from waggle.queue q where q.id = p.queue_id)`))
	require.Zero(t, tb.count(conn, `select count(*) from waggle.cursor c where not exists (select from waggle.partition p where p.id = c.partition_id)`))
	require.Zero(t, tb.count(conn, `select count(*) from waggle.cursor c where not exists (select from waggle.consumer_group g where g.id = c.group_id)`))
	require.Zero(t, tb.count(conn, `select count(*) from waggle.consumer_group g where not exists (select from waggle.queue q where q.id = g.queue_id)`))
}

// Pops that share a flush get different partitions, and each gets one.
func TestPopsOfOneFlushGetDisjointPartitions(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, func(c *Config) { c.Lanes = 1 })
	b := tb.brokers[0]
	for i := range 40 {
		tb.push(b, "q", fmt.Sprint("p", i), i, i+1)
	}
	tb.pop(b, PopRequest{Tenant: DefaultTenant, Queue: "q", Group: "g", Batch: 1}) // the group is registered, at the end
	var wg sync.WaitGroup
	got := make(chan string, 100)
	for range 40 {
		wg.Go(func() {
			answer, err := b.Pop(t.Context(), request("q"))
			require.NoError(t, err)
			require.NotNil(t, answer)
			require.Len(t, answer.Parts, 1)
			got <- answer.Parts[0].Partition
		})
	}
	wg.Wait()
	close(got)
	seen := map[string]bool{}
	for p := range got {
		require.False(t, seen[p], "%s was given twice", p)
		seen[p] = true
	}
	require.Len(t, seen, 40)
}

// Updates of a cursor touch no index: they stay on their page, and vacuum has little to do.
func TestCursorUpdatesAreHOT(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	// Snapshots of neighbours on a shared server would hold back pruning.
	tb := newBundleOn(t, 1, pgtest.NewServer(t, nil))
	b := tb.brokers[0]
	conn := tb.connect()
	var items []PushItem
	for i := range 1200 {
		items = append(items, item("q", fmt.Sprint("p", i%8), i))
	}
	b.Push(t.Context(), DefaultTenant, "", items)
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() {
			for range 120 {
				req := request("q")
				req.Batch = 1
				if answer := tb.pop(b, req); answer != nil {
					tb.ackAll(b, "", answer)
				}
			}
		})
	}
	wg.Wait()
	tb.leave(conn, b)
	updates := tb.count(conn, "select n_tup_upd from pg_stat_user_tables where relname = 'cursor'")
	require.Greater(t, updates, int64(800))
	hot := tb.count(conn, "select n_tup_hot_upd from pg_stat_user_tables where relname = 'cursor'")
	require.GreaterOrEqual(t, float64(hot), 0.95*float64(updates), "%d of %d", hot, updates)
}

// An append costs the same however many versions of what it reads an old snapshot keeps alive: the head is the newest
// segment's row, which nobody updates.
func TestAnAppendUnderAHeldSnapshotCostsNoMore(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	inTwoSizes(t, 40, 150, appendUnderAHeldSnapshot)
}

func appendUnderAHeldSnapshot(t *testing.T, size int) {
	tb := newBundle(t, 0)
	conn, watcher := tb.connect(), tb.connect()
	blocks := func(pushes, from int) int64 {
		read := func() int64 {
			return tb.count(watcher, `select sum(heap_blks_hit + heap_blks_read + idx_blks_hit + idx_blks_read)::bigint
				from pg_statio_user_tables where relname in ('segment', 'partition', 'queue')`)
		}
		before, b := read(), tb.add()
		for i := range pushes {
			tb.push(b, "q", "p", from+i, from+i+1)
		}
		tb.leave(watcher, b)
		return read() - before
	}
	blocks(1, 0)
	free := blocks(size, 1)
	tx, err := conn.BeginTx(t.Context(), pgx.TxOptions{IsoLevel: pgx.RepeatableRead})
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select count(*) from waggle.segment")
	require.NoError(t, err)
	blocks(4*size, 1000)
	held := blocks(size, 5000)
	require.NoError(t, tx.Rollback(t.Context()))
	require.Less(t, held, 2*free, "%d blocks for %d pushes without, %d with a held snapshot", free, size, held)
}

// leave ends the broker and its sessions, which then report what they did.
func (tb *testBundle) leave(conn *pgx.Conn, b *Broker) {
	tb.t.Helper()
	b.Close()
	b.db.Close()
	require.Eventually(tb.t, func() bool {
		return tb.count(conn, `select count(*) from pg_stat_activity where datname = current_database() and application_name = 'waggle test'`) == 0
	}, 30*time.Second, 5*time.Millisecond)
}

// Acks and claims of many partitions share flushes on every broker: whatever two of them hold, neither waits for the
// other.
func TestAcksAndClaimsCrossWithoutDeadlock(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 3, quiet, func(c *Config) { c.Lanes = 3 })
	var items []PushItem
	for i := range 6000 {
		items = append(items, item("q", fmt.Sprint("p", i%30), i))
	}
	for _, r := range tb.brokers[0].Push(t.Context(), DefaultTenant, "", items) {
		require.Equal(t, Queued, r.Status)
	}
	var wg sync.WaitGroup
	for worker := range 24 {
		wg.Go(func() {
			for i := range 25 {
				req := request("q")
				req.Batch, req.Partitions = 8, 8
				answer, err := tb.brokers[(worker+i)%3].Pop(t.Context(), req)
				require.NoError(t, err)
				if answer == nil {
					continue
				}
				acks := acksOf(answer, AckCompleted)
				rand.Shuffle(len(acks), func(a, b int) { acks[a], acks[b] = acks[b], acks[a] })
				tb.brokers[(worker+i+1)%3].Ack(t.Context(), DefaultTenant, QueueMode, acks)
			}
		})
	}
	wg.Wait()
}

// The many dead letters of a queue are deleted while everything else of it can still be used.
func TestDeletingAQueueLocksItOnlyAtTheEnd(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.configure(b, "q", map[string]any{"retryLimit": 0})
	tb.push(b, "q", "p", 0, 3)
	require.True(t, b.Ack(t.Context(), DefaultTenant, QueueMode, acksOf(tb.pop(b, request("q")), AckFailed)[:1])[0].DLQ)
	tx, err := tb.connect().Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), "select from waggle.dead_letter for update")
	require.NoError(t, err)
	deleted := make(chan error, 1)
	go func() {
		_, err := b.DeleteQueue(t.Context(), DefaultTenant, "q")
		deleted <- err
	}()
	look := tb.connect()
	tb.awaitLockWaiters(look, 1)
	for _, table := range []string{"queue", "partition", "cursor"} {
		_, err := look.Exec(t.Context(), "select from "+pgx.Identifier{"waggle", table}.Sanitize()+" for update nowait")
		require.NoError(t, err, table)
	}
	require.NoError(t, tx.Rollback(t.Context()))
	require.NoError(t, <-deleted)
	require.Zero(t, tb.count(look, "select count(*) from waggle.queue")+tb.count(look, "select count(*) from waggle.dead_letter"))
}

// Somebody who keeps the cursors of one queue for long, as its deletion does, stops its acks and no others.
func TestAcksThatWaitForALockLeaveConnections(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, quiet)
	b := tb.brokers[0]
	tb.push(b, "held", "p", 0, 1)
	tb.push(b, "free", "p", 0, 1)
	lease := tb.pop(b, request("held"))
	held, free := acksOf(lease, AckFailed), acksOf(tb.pop(b, request("free")), AckFailed)
	conn := tb.connect()
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `select from waggle.cursor c join waggle.partition p on p.id = c.partition_id join waggle.queue q on q.id = p.queue_id
		where q.name = 'held' for update of c`)
	require.NoError(t, err)
	tb.labelGoroutines()
	var waiting blockedCalls
	for range 20 {
		waiting.Go(func() { b.Ack(t.Context(), DefaultTenant, QueueMode, held) })
		waiting.Go(func() { _, _ = b.Extend(t.Context(), DefaultTenant, lease.Lease.String(), 30) })
	}
	look := tb.connect()
	tb.awaitLockWaiters(look, 1)
	tb.awaitSemaphoreUsers(40)
	require.True(t, b.Ack(t.Context(), DefaultTenant, QueueMode, free)[0].Success)
	waiting.requireOvertaken(t)
	require.NoError(t, tx.Rollback(t.Context()))
	waiting.Wait()
}

// Pushes to new partitions wait for the lock of their queue, which a deletion of many partitions holds for long. They leave connections to others.
func TestALockedQueueIsTheTroubleOfItsOwnCalls(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "held", "p", 0, 1)
	tb.push(b, "free", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("free")))
	conn := tb.connect()
	_, err := conn.Exec(t.Context(), "begin")
	require.NoError(t, err)
	_, err = conn.Exec(t.Context(), "select from waggle.queue where name = 'held' for update")
	require.NoError(t, err)
	tb.labelGoroutines()
	var pushes blockedCalls
	for n := range 40 {
		name := fmt.Sprint("new", n)
		pushes.Go(func() { b.Push(t.Context(), DefaultTenant, "", []PushItem{item("held", name, 0)}) })
		pushes.Go(func() {
			b.Push(t.Context(), DefaultTenant, "", []PushItem{item("held", name, 1), item("free", name, 1)})
		})
		pushes.Go(func() {
			req := request("held")
			req.Group = name
			_, _ = b.Pop(t.Context(), req)
		})
	}
	tb.awaitLockWaiters(tb.connect(), 1)
	tb.awaitSemaphoreUsers(120)
	for n := range 3 {
		ctx, cancel := context.WithTimeout(t.Context(), hangLimit)
		_, err := b.Pop(ctx, request("free"))
		require.NoError(t, err)
		require.Equal(t, Queued, b.Push(ctx, DefaultTenant, "", []PushItem{item("made", fmt.Sprint(n), 0)})[0].Status)
		cancel()
	}
	pushes.requireOvertaken(t)
	_, err = conn.Exec(t.Context(), "rollback")
	require.NoError(t, err)
	pushes.Wait()
}

// Transactions have connections of their own, and each waits for locks.
func TestALockedQueueStopsNoOtherTransactions(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1, quiet)
	b := tb.brokers[0]
	tb.push(b, "held", "p", 0, 1)
	tb.push(b, "free", "p", 0, 1)
	held, free := acking(tb.pop(b, request("held")), "", AckCompleted), acking(tb.pop(b, request("free")), "", AckCompleted)
	conn := tb.connect()
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	defer func() { _ = tx.Rollback(context.Background()) }()
	_, err = tx.Exec(t.Context(), `select from waggle.cursor c join waggle.partition p on p.id = c.partition_id join waggle.queue q on q.id = p.queue_id
		where q.name = 'held' for update of c`)
	require.NoError(t, err)
	tb.labelGoroutines()
	var waiting blockedCalls
	for range 30 {
		waiting.Go(func() { _, _ = tb.transact(b, held...) })
	}
	tb.awaitSemaphoreUsers(30)
	tb.await("transactions to retry with the long lock timeout", func() bool {
		return b.slots.InUse().Blocking == b.slots.Capacity().Blocking
	})
	tb.awaitLockWaiters(tb.connect(), b.slots.Capacity().Blocking)
	_, err = tb.transact(b, free...)
	require.NoError(t, err)
	waiting.requireOvertaken(t)
	require.NoError(t, tx.Rollback(t.Context()))
	waiting.Wait()
}

// A pop that waits while all there is is delayed hears of a shorter delay, whether a hint comes or not.
func TestAShorterDelayReachesWhoWaits(t *testing.T) {
	t.Parallel()
	for _, told := range []bool{true, false} {
		t.Run(fmt.Sprint(told), func(t *testing.T) {
			t.Parallel()
			shorterDelay(t, told)
		})
	}
}

func shorterDelay(t *testing.T, told bool) {
	tb := newBundle(t, 2)
	here, there := tb.brokers[0], tb.brokers[1]
	tb.configure(here, "q", map[string]any{"delayedProcessing": int64(3600)})
	tb.push(here, "q", "p", 0, 1)
	got := tb.park(here, request("q"))
	require.Eventually(t, func() bool {
		return here.dispatcher.Stats().Delayed > 0
	}, 30*time.Second, time.Millisecond)
	tb.configure(there, "q", map[string]any{"delayedProcessing": int64(0)})
	if told {
		here.HandleInvalidation(nil, "q")
	}
	require.Equal(t, numbers(0, 1), payloads(<-got))
}

// blockedCalls runs calls that wait for a lock which the test holds.
type blockedCalls struct {
	sync.WaitGroup
	started, returned atomic.Int64
}

// Go starts a call.
func (c *blockedCalls) Go(call func()) {
	c.started.Add(1)
	c.WaitGroup.Go(func() {
		defer c.returned.Add(1)
		call()
	})
}

// requireOvertaken checks that a later call, which has just returned, did not queue behind the blocked ones.
func (c *blockedCalls) requireOvertaken(t *testing.T) {
	t.Helper()
	require.Less(t, c.returned.Load(), c.started.Load()/2, "the blocked calls returned first")
}
