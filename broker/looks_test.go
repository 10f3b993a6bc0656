package broker

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/pop"
	"waggle/broker/internal/process"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// park starts a waiting pop and returns once it is parked or answered. Its answer comes through the channel.
func (tb *testBundle) park(b *Broker, req PopRequest) <-chan *PopAnswer {
	tb.t.Helper()
	before := b.Parked()
	req.Wait = true
	got := make(chan *PopAnswer, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), hangLimit)
		defer cancel()

		answer, err := b.Pop(ctx, req)
		if err != nil {
			tb.t.Errorf("parked pop: %v", err)
		}
		got <- answer
	}()
	begun := func() bool { return b.Parked() > before || len(got) > 0 }
	require.Eventually(tb.t, begun, 30*time.Second, time.Millisecond)
	return got
}

// A segment stamped before a look but committed after it is found by a later look: they reach back to the safe point.
func TestALateCommitIsFound(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	tb.retime = func(timing timings) { timing.dispatch.SafePointInterval = 0 }
	b := tb.add()
	tb.push(b, "q", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))
	// A neighbour of the same role appends, and its commit takes its time.
	conn, err := pgtest.Connect(t.Context(), tb.database.URL)
	require.NoError(t, err)
	defer conn.Close(context.Background())
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), `insert into waggle.segment (partition_id, base_offset, created_at, count, size, format, ids, body)
		select s.partition_id, 1, clock_timestamp(), 1, s.size, s.format, s.ids, s.body from waggle.segment s`)
	require.NoError(t, err)
	req := request("q")
	got := tb.park(b, req)
	// Polls reach back by a second in any case. The first one advances the safe point, and the second uses it.
	testkit.AwaitTime(time.Now().Add(1100 * time.Millisecond))
	tb.requireUnanswered(b, got)
	tb.requireUnanswered(b, got)
	require.NoError(t, tx.Commit(t.Context()))
	require.Len(t, payloads(<-got), 1)
}

// The safe point never passes a stamp that is still to become visible.
func TestSafePoint(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	db := tb.brokers[0].db
	free, err := db.SafePoint(t.Context())
	require.NoError(t, err)
	conn, err := pgtest.Connect(t.Context(), tb.database.URL)
	require.NoError(t, err)
	defer conn.Close(context.Background())
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	var stamp time.Time
	_, err = tx.Exec(t.Context(), "lock waggle.segment in row exclusive mode") // as an insert does
	require.NoError(t, err)
	require.NoError(t, tx.QueryRow(t.Context(), "select clock_timestamp()").Scan(&stamp))
	require.Eventually(t, func() bool {
		at, err := db.SafePoint(t.Context())
		require.NoError(t, err)
		require.True(t, at.Before(stamp))
		var now time.Time
		require.NoError(t, db.Pool().QueryRow(t.Context(), "select clock_timestamp()").Scan(&now))
		return now.Sub(stamp) > 1500*time.Millisecond
	}, 30*time.Second, 100*time.Millisecond)
	require.NoError(t, tx.Commit(t.Context()))
	require.Eventually(t, func() bool {
		at, err := db.SafePoint(t.Context())
		return err == nil && at.After(stamp) && at.After(free)
	}, 30*time.Second, 10*time.Millisecond)
}

// A thousand parked pops cost no connection and next to no statements, and a push finds its pop among them.
func TestAThousandParkedPops(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	conn := tb.connect()
	for i := range 20 {
		tb.push(b, fmt.Sprint("q", i), "p", 0, 1)
		tb.ackAll(b, "", tb.pop(b, request(fmt.Sprint("q", i))))
	}
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	answers := make(chan *PopAnswer, 1000)
	for i := range 1000 {
		wg.Go(func() {
			req := request(fmt.Sprint("q", i%20))
			req.Wait = true
			if i%3 == 0 {
				req.Pinned, req.Partition = true, "p"
			}
			answer, err := b.Pop(ctx, req)
			if err == nil {
				answers <- answer
			}
		})
	}
	require.Eventually(t, func() bool { return b.Parked() == 1000 }, 30*time.Second, 5*time.Millisecond)
	acquired := func() (now int32, ever int64) {
		for _, s := range b.db.Stats() {
			now, ever = now+s.AcquiredConns(), ever+s.AcquireCount()
		}
		return now, ever
	}
	require.Eventually(t, func() bool { now, _ := acquired(); return now == 0 }, 30*time.Second, 5*time.Millisecond)
	// Outside of flushes each statement of an idle broker is one acquisition.
	_, before := acquired()
	started, held := time.Now(), int32(0)
	for range testkit.Polls(3*time.Second, 10*time.Millisecond) {
		now, _ := acquired()
		held = max(held, now)
	}
	_, after := acquired()
	rate := float64(after-before) / time.Since(started).Seconds()
	require.LessOrEqual(t, rate, 5.0, "statements a second")
	require.LessOrEqual(t, held, int32(2))
	for i := range 20 {
		tb.push(b, fmt.Sprint("q", i), "p", 1, 2)
		require.Equal(t, numbers(1, 2), payloads(<-answers))
	}
	cancel()
	wg.Wait()
	require.Zero(t, b.Parked())
	require.Positive(t, tb.count(conn, "select count(*) from waggle.cursor"))
}

// What no hint tells is found by a look: pushes, releases and ends of leases on other brokers, with 200 pops parked.
func TestParkedPopsFindEverythingWithoutHints(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	tb.push(a, "q", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))

	t.Run("a push", func(t *testing.T) {
		got := tb.park(b, request("q"))
		tb.push(a, "q", "p", 1, 2)
		answer := <-got
		require.Equal(t, numbers(1, 2), payloads(answer))
		tb.ackAll(a, "", answer)
	})
	t.Run("a push to a new partition", func(t *testing.T) {
		got := tb.park(b, request("q"))
		tb.push(a, "q", "new", 2, 3)
		answer := <-got
		require.Equal(t, numbers(2, 3), payloads(answer))
		tb.ackAll(b, "", answer)
	})
	t.Run("a nack", func(t *testing.T) {
		tb.push(a, "q", "p", 3, 4)
		answer := tb.pop(a, request("q"))
		got := tb.park(b, request("q"))
		r := a.Ack(t.Context(), DefaultTenant, QueueMode, acksOf(answer, AckRetry))
		require.True(t, r[0].LeaseReleased)
		again := <-got
		require.Equal(t, numbers(3, 4), payloads(again))
		require.Equal(t, 2, again.Parts[0].Attempt)
		tb.ackAll(b, "", again)
	})
	t.Run("the end of a lease", func(t *testing.T) {
		tb.push(a, "q", "p", 4, 5)
		req := request("q")
		req.LeaseSeconds = 1
		tb.pop(a, req)
		again := <-tb.park(b, request("q"))
		require.Equal(t, numbers(4, 5), payloads(again))
		tb.ackAll(b, "", again)
	})
	t.Run("a queue of a namespace", func(t *testing.T) {
		namespace := "ns"
		req := PopRequest{Tenant: DefaultTenant, Discovery: true, Namespace: &namespace, Batch: 10, Timeout: longWait}
		got := tb.park(b, req)
		tb.push(a, "ns.first", "p", 0, 1)
		answer := <-got
		require.Equal(t, numbers(0, 1), payloads(answer))
		require.Equal(t, "ns.first", answer.Parts[0].Queue)
		tb.ackAll(b, "", answer)
		got = tb.park(b, req)
		tb.push(b, "ns.second.x", "p", 0, 1)
		answer = <-got
		require.Equal(t, "ns.second.x", answer.Parts[0].Queue)
		tb.ackAll(b, "", answer)

		tb.push(a, "other.third", "p", 0, 1)
		got = tb.park(b, req)
		_, err := tb.connect().Exec(t.Context(), `update waggle.queue set namespace = case name when 'ns.first' then 'other' else 'ns' end
			where name in ('ns.first', 'other.third')`)
		require.NoError(t, err)
		require.Equal(t, "other.third", (<-got).Parts[0].Queue, "there are as many as before")
	})
	t.Run("a missing queue", func(t *testing.T) {
		for i, pusher := range []*Broker{a, b} {
			req := request(fmt.Sprint("later", i))
			req.Pinned, req.Partition = true, "x"
			got := tb.park(b, req)
			tb.push(pusher, req.Queue, "x", 0, 1)
			require.Equal(t, numbers(0, 1), payloads(<-got))
		}
	})
	t.Run("a queue deleted and made again", func(t *testing.T) {
		for _, group := range []string{"", "g"} {
			req := request("again")
			req.Group = group
			tb.push(a, "again", "p", 0, 1)
			if answer := tb.pop(b, req); answer != nil {
				tb.ackAll(b, group, answer)
			}
			got := tb.park(b, req)
			_, err := a.DeleteQueue(t.Context(), DefaultTenant, "again")
			require.NoError(t, err)
			tb.push(a, "again", "p", 7, 8)
			require.Equal(t, numbers(7, 8), payloads(<-got))
		}
	})
	t.Run("a queue deleted and made again that another pop finds first", func(t *testing.T) {
		req := request("found")
		req.Group = "g"
		tb.push(a, "found", "p", 0, 1)
		require.Nil(t, tb.pop(b, req))
		got := tb.park(b, req)
		_, err := a.DeleteQueue(t.Context(), DefaultTenant, "found")
		require.NoError(t, err)
		tb.push(a, "found", "p", 7, 8)
		b.catalog.Invalidate(catalog.QueueKey{Tenant: DefaultTenant, Name: "found"})
		if answer := tb.pop(b, req); len(payloads(answer)) > 0 {
			require.Equal(t, numbers(7, 8), payloads(answer))
			tb.ackAll(b, "g", answer)
			tb.push(a, "found", "p", 8, 9)
			require.Equal(t, numbers(8, 9), payloads(<-got))
			return
		}
		require.Equal(t, numbers(7, 8), payloads(<-got))
	})
	t.Run("a deleted group", func(t *testing.T) {
		req := request("made")
		req.Group = "g"
		got := tb.park(b, req) // it makes the queue
		pinned := req
		pinned.Pinned, pinned.Partition = true, "p"
		first := tb.park(b, pinned) // served before the other
		tb.push(a, "made", "p", 0, 1)
		tb.ackAll(b, "g", <-first)
		_, err := a.DeleteGroup(t.Context(), DefaultTenant, "g", nil, true)
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			var there bool
			err := tb.connect().QueryRow(t.Context(), "select exists (select from waggle.consumer_group g join waggle.queue q on q.id = g.queue_id where q.name = 'made')").Scan(&there)
			return err == nil && there
		}, 30*time.Second, 10*time.Millisecond, "the waiting pop makes it again")
		tb.push(a, "made", "p", 1, 2)
		require.Equal(t, numbers(1, 2), payloads(<-got), "what was there is not new to the group")
	})
	t.Run("moved cursors of every kind of group", func(t *testing.T) {
		conn := tb.connect()
		tb.push(a, "moved", "p", 0, 2)
		all, pinned := request("moved"), request("moved")
		pinned.Pinned, pinned.Partition, pinned.Group = true, "p", "pinned"
		pinned.SubscriptionMode = "all"
		tb.ackAll(b, "", tb.pop(b, all))
		tb.ackAll(b, "pinned", tb.pop(b, pinned))
		first, second := tb.park(b, all), tb.park(b, pinned)
		_, err := conn.Exec(t.Context(), `with g as (update waggle.consumer_group set generation = generation + 1
			where queue_id = (select id from waggle.queue where name = 'moved') returning id)
			update waggle.cursor c set committed = -1 from g where c.group_id = g.id`)
		require.NoError(t, err)
		require.Equal(t, numbers(0, 2), payloads(<-first))
		require.Equal(t, numbers(0, 2), payloads(<-second))
	})
}

// A group that waits for any queue of a namespace is new to those that are made meanwhile, and to no others.
func TestAWaitingDiscoveryMissesNothingOfANewQueue(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 0)
	tb.retime = func(timing timings) { timing.dispatch.LateQueue = 30 * time.Second }
	a, b := tb.add(), tb.add()
	namespace := "ns"
	req := PopRequest{
		Tenant: DefaultTenant, Discovery: true, Namespace: &namespace, Group: "g", Batch: 10, Timeout: longWait,
	}
	tb.push(a, "ns.old", "p", 0, 1)
	require.Nil(t, tb.pop(b, req), "it was there before")
	for i, pusher := range []*Broker{a, b} {
		got := tb.park(b, req)
		queue := fmt.Sprint("ns.new", i)
		tb.push(pusher, queue, "p", 1, 2)
		answer := <-got
		require.Equal(t, numbers(1, 2), payloads(answer))
		require.Equal(t, queue, answer.Parts[0].Queue)
		tb.ackAll(b, "g", answer)
	}

	tb.push(a, "elsewhere", "p", 2, 3)
	got := tb.park(b, req)
	conn := tb.connect()
	_, err := conn.Exec(t.Context(), "update waggle.queue set created_at = created_at - interval '1 minute' where name = 'elsewhere'")
	require.NoError(t, err)
	_, err = a.Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: "elsewhere", Namespace: &namespace})
	require.NoError(t, err)
	require.Eventually(t, func() bool { return tb.registered(a, "elsewhere", "g") }, 30*time.Second, 5*time.Millisecond)
	tb.push(a, "elsewhere", "p", 3, 4)
	answer := <-got
	require.Equal(t, numbers(3, 4), payloads(answer), "the queue is older than the pop")
	tb.ackAll(b, "g", answer)

	tb.push(a, "late", "p", 4, 5)
	arrived := time.Now()
	got = tb.park(b, req)
	_, err = conn.Exec(t.Context(), "update waggle.queue set namespace = 'ns', created_at = $1 where name = 'late'",
		arrived.Add(-time.Second/3))
	require.NoError(t, err)
	require.Equal(t, numbers(4, 5), payloads(<-got), "stamped before the pop came, committed after it looked")
}

// While a pop waits for a queue, its group begins there before the first message, also if another pop finds the queue before it does.
func TestAGroupThatWaitsForAQueueGetsItsFirstMessage(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	yes := true
	kinds := map[string]func(*PopRequest){
		"partition": func(r *PopRequest) { r.Pinned, r.Partition = true, "p" },
		"newest":    func(r *PopRequest) { r.Pinned, r.Partition, r.Conflation = true, "p", &yes },
		"queue":     func(*PopRequest) {},
		"namespace": func(r *PopRequest) {
			namespace := r.Queue
			r.Discovery, r.Namespace, r.Queue = true, &namespace, ""
		},
	}
	for _, waits := range []string{"partition", "newest", "namespace"} {
		for comes, second := range kinds {
			t.Run(waits+" then "+comes, func(t *testing.T) {
				queue := waits + "-" + comes
				first, late := request(queue), request(queue)
				first.Group, late.Group = "g", "g"
				kinds[waits](&first)
				second(&late)
				got := tb.park(b, first)
				tb.push(a, queue, "p", 0, 1)
				next := 0
				if answer := tb.pop(b, late); len(payloads(answer)) > 0 {
					require.Equal(t, numbers(0, 1), payloads(answer))
					tb.ackAll(b, "g", answer)
					next++
					tb.push(b, queue, "p", next, next+1)
				}
				require.Equal(t, numbers(next, next+1), payloads(<-got))
			})
		}
	}
}

// A pop whose time is over may not have been told of the queue that it waited for. The next one goes on where it ended.
func TestAGroupWaitsFromOnePopToTheNext(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 2)
	a, b := tb.brokers[0], tb.brokers[1]
	b.timing.dispatch.NextPop = longWait
	namespace := "ns"
	for queue, change := range map[string]func(*PopRequest){
		"q":    func(r *PopRequest) { r.Pinned, r.Partition = true, "p" },
		"ns.q": func(r *PopRequest) { r.Discovery, r.Namespace, r.Queue = true, &namespace, "" },
	} {
		req := request(queue)
		req.Group, req.Wait, req.Timeout = "g", true, time.Millisecond
		change(&req)
		require.Nil(t, tb.pop(b, req))
		tb.push(a, queue, "p", 0, 1)
		require.Equal(t, numbers(0, 1), payloads(tb.pop(b, req)))
	}
}

// A pop that has been told of a new queue is not parked while it registers its group there, but waits all the same.
func TestAGroupWaitsUntilItsPopIsAnswered(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	namespace := "ns"
	req := PopRequest{
		Tenant: DefaultTenant, Discovery: true, Namespace: &namespace, Group: "g", Batch: 10, Timeout: longWait,
	}
	tb.push(b, "q", "p", 0, 1)
	got := tb.park(b, req)
	tx, err := tb.connect().Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "lock table waggle.consumer_group in access exclusive mode")
	require.NoError(t, err)
	_, err = tb.connect().Exec(t.Context(), "update waggle.queue set namespace = 'ns', created_at = clock_timestamp() where name = 'q'")
	require.NoError(t, err)
	require.Eventually(t, func() bool { return b.Parked() == 0 }, 30*time.Second, time.Millisecond)
	q, err := b.catalog.Reload(t.Context(), b.catalog.Cached(catalog.QueueKey{Tenant: DefaultTenant, Name: "q"}).ID)
	require.NoError(t, err)
	require.True(t, b.dispatcher.Expected(q, "g", ""), "whoever comes now decides no less for the group")
	require.False(t, b.dispatcher.Expected(q, "another", ""))
	require.NoError(t, tx.Rollback(t.Context()))
	require.Equal(t, numbers(0, 1), payloads(<-got))
	require.False(t, b.dispatcher.Expected(q, "g", ""))
}

// A queue may be made, and what is remembered of it may become worthless, while a discovery waits for the database.
func TestADiscoveryIsAsNewAsItsAnswer(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	namespace := "ns"
	req := PopRequest{Tenant: DefaultTenant, Discovery: true, Namespace: &namespace, Group: "g", Batch: 10}
	tb.push(b, "q", "p", 0, 1)
	conn := tb.connect()
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "lock table waggle.queue in access exclusive mode")
	require.NoError(t, err)
	discovered := make(chan error, 1)
	var answer *PopAnswer
	go func() {
		var err error
		answer, err = b.Pop(context.Background(), req)
		discovered <- err
	}()
	watcher := tb.connect()
	require.Eventually(t, func() bool {
		return tb.count(watcher, `select count(*) from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'
			and query like '-- DiscoverQueues%'`) == 1
	}, 30*time.Second, time.Millisecond)
	b.catalog.Invalidate(catalog.QueueKey{Tenant: DefaultTenant, Name: "q"})
	_, err = tx.Exec(t.Context(), "update waggle.queue set namespace = 'ns', created_at = clock_timestamp() where name = 'q'")
	require.NoError(t, err)
	require.NoError(t, tx.Commit(t.Context()))
	require.NoError(t, <-discovered)
	require.Nil(t, b.catalog.Cached(catalog.QueueKey{Tenant: DefaultTenant, Name: "q"}),
		"the row may have been read before it was invalidated")
	require.Equal(t, numbers(0, 1), payloads(answer), "the queue was made after the pop had come")
}

func (tb *testBundle) registered(b *Broker, queue, group string) bool {
	tb.t.Helper()
	q, err := b.catalog.Find(tb.t.Context(), catalog.QueueKey{Tenant: DefaultTenant, Name: queue})
	require.NoError(tb.t, err)
	g, _, err := b.db.FindGroup(tb.t.Context(), q.ID, group)
	require.NoError(tb.t, err)
	return g.Registered
}

// hintsTo passes wakes on at once, as a mesh would.
type hintsTo struct {
	mu    sync.Mutex
	peers []*Broker
}

func (h *hintsTo) Wake(tenant uuid.UUID, queue, partition string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range h.peers {
		go b.HandleWake(&tenant, queue, partition)
	}
}

func (h *hintsTo) Invalidate(tenant uuid.UUID, queue string, _ int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range h.peers {
		go b.HandleInvalidation(&tenant, queue)
	}
}

func (h *hintsTo) CursorsMoved(tenant uuid.UUID, queue, group string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, b := range h.peers {
		go b.HandleCursorsMoved(&tenant, queue, group)
	}
}

func TestHintsWakeAtOnce(t *testing.T) {
	t.Parallel()
	h := &hintsTo{}
	tb := newBundle(t, 1, func(c *Config) { c.Hints = h })
	tb.add()
	a, b := tb.brokers[0], tb.brokers[1]
	tb.stopPeriodicPolls(b)
	h.mu.Lock()
	h.peers = []*Broker{b}
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		h.peers = nil
		h.mu.Unlock()
	}()
	tb.push(a, "q", "p", 0, 1)
	tb.ackAll(b, "", tb.pop(b, request("q")))
	for i := range 10 {
		got := tb.park(b, request("q"))
		partition := "p"
		if i%2 == 1 {
			partition = fmt.Sprint("new", i)
		}
		tb.push(a, "q", partition, 1+i, 2+i)
		answer := <-got
		require.Equal(t, numbers(1+i, 2+i), payloads(answer))
		tb.ackAll(b, "", answer)
	}
	t.Run("without a tenant every tenant that has the name is woken", func(t *testing.T) {
		other := uuid.New()
		tb.push(b, "shared", "p", 0, 1)
		req := request("shared")
		tb.ackAll(b, "", tb.pop(b, req))
		req.Tenant = other
		require.Nil(t, tb.pop(b, req))
		woken := tb.counter(b, "wakes_total", "partition")
		b.HandleWake(nil, "shared", "p")
		require.Equal(t, woken+2, tb.counter(b, "wakes_total", "partition"))
		b.HandleInvalidation(nil, "shared")
		require.Nil(t, b.catalog.Cached(catalog.QueueKey{Tenant: other, Name: "shared"}))
		require.Nil(t, b.catalog.Cached(catalog.QueueKey{Tenant: DefaultTenant, Name: "shared"}))
	})
}

func TestAPopGoesQuicklyPastPartitionsWithNothingForIt(t *testing.T) {
	t.Parallel()
	const partitions = 600
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	items := make([]PushItem, partitions)
	for i := range items {
		items[i] = item("q", fmt.Sprint(i), i)
	}
	for _, r := range b.Push(t.Context(), DefaultTenant, "", items) {
		require.Equal(t, Queued, r.Status)
	}
	// To a look at what was written lately, all of them seem to have something for the new group.
	req := request("q")
	req.Group, req.SubscriptionMode = "late", "new"
	require.Nil(t, tb.pop(b, req))
	require.Less(t, b.Batching().Ops[1].Items, int64(partitions/20), "claims")

	tb.push(b, "q", "7", partitions, partitions+1)
	require.Len(t, tb.pop(b, req).Parts, 1)
}

// A group gets a cursor in every partition before its first pop is answered. That can take longer than anything else in the database.
func TestAPopWaitsForItsGroupAsLongAsItWaits(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	tb.push(b, "q", "p", 0, 1)
	tx, err := tb.connect().Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select from waggle.queue for update") // the registration waits for it
	require.NoError(t, err)
	committed := make(chan error, 1)
	time.AfterFunc(process.DatabaseTimeout+time.Second, func() { committed <- tx.Commit(context.Background()) })
	first := request("q")
	first.Group, first.SubscriptionMode, first.Wait, first.Timeout = "g", "all", true, time.Minute
	require.Equal(t, numbers(0, 1), payloads(tb.pop(b, first)))
	require.NoError(t, <-committed)
}

// A namespace is more than the queue that is locked, or so large that the group takes long to register.
func TestAPopOfManyQueuesDoesNotWaitForOne(t *testing.T) {
	t.Parallel()
	tb := newBundle(t, 1)
	b := tb.brokers[0]
	b.timing.pop.DiscoveryRegister = pop.DefaultTiming().DiscoveryRegister
	namespace := "n"
	for _, name := range []string{"held", "free"} {
		_, err := b.Configure(t.Context(), ConfigureRequest{Tenant: DefaultTenant, Queue: name, Namespace: &namespace})
		require.NoError(t, err)
		tb.push(b, name, "p", 0, 1)
	}
	conn := tb.connect()
	tx, err := conn.Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "select from waggle.queue where name = 'held' for update")
	require.NoError(t, err)
	req := PopRequest{
		Tenant: DefaultTenant, Discovery: true, Namespace: &namespace, Group: "g", SubscriptionMode: "all", AutoAck: true,
		Wait: true, Timeout: longWait,
	}
	require.Equal(t, "free", tb.pop(b, req).Parts[0].Queue)
	pgtest.AwaitBlocked(t, conn.Config().ConnString(), conn.PgConn().PID()) // the pop did not wait for this
	got := tb.park(b, req)
	require.NoError(t, tx.Rollback(t.Context()))
	require.Equal(t, "held", (<-got).Parts[0].Queue, "it is found without another call")
}
