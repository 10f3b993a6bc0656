package timer_test

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature/timer"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

// peer starts another broker on the same database, with room for many timers.
func (f fixture) peer(t *testing.T) fixture {
	plane := featuretest.Open(t, f.URL, nil)
	return fixture{plane, timer.New(plane.Env, 1_000_000), f.conn}
}

func delayed(delay time.Duration, id, payload string) timer.Push {
	item := broker.PushItem{Queue: "q", Partition: "p", TransactionID: id, Payload: []byte(payload)}
	item.HasTransactionID = id != ""
	return timer.Push{Item: item, Delay: delay}
}

func keyed(key string, push timer.Push) timer.Push {
	push.Item.Partition, push.Item.ByKey = broker.DefaultPartition, true
	push.Item.Metadata = segment.Metadata{}.WithKey([]byte(key))
	return push
}

// push requires every item to have the status.
func (f fixture) push(t *testing.T, tenant uuid.UUID, want broker.PushStatus, pushes ...timer.Push) []timer.PushResult {
	t.Helper()
	results := f.service.Push(t.Context(), tenant, "", pushes)
	require.Len(t, results, len(pushes))
	for i := range results {
		require.Equal(t, want, results[i].Status, "item %d: %v", i, results[i].Cause)
	}
	return results
}

func (f fixture) pushNow(t *testing.T, tenant uuid.UUID, push timer.Push) broker.PushStatus {
	return f.Env.Broker.Push(t.Context(), tenant, "", []broker.PushItem{push.Item})[0].Status
}

func (f fixture) setWindow(t *testing.T, tenant uuid.UUID, seconds float64) {
	t.Helper()
	options := map[string]any{"dedupWindowSeconds": seconds}
	_, err := f.Env.Broker.Configure(t.Context(), broker.ConfigureRequest{Tenant: tenant, Queue: "q", Options: options})
	require.NoError(t, err)
}

// transact schedules the pushes in a transaction, and calls before ahead of each attempt.
func (f fixture) transact(
	t *testing.T, tenant uuid.UUID, before func(), pushes ...timer.Push,
) ([]timer.PushResult, error) {
	return f.service.PushWith(t.Context(), tenant, "", pushes, func(rider timer.PushRider) error {
		before()
		_, err := f.Env.Broker.Transact(t.Context(), broker.Transaction{Tenant: tenant, Riders: []broker.Rider{rider}})
		return err
	})
}

func TestDelayedPushesAreDeduplicated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	peer := f.peer(t)

	f.run(t, "a retry changes nothing while the timer is pending", func(t *testing.T, own uuid.UUID) {
		first := f.push(t, own, timer.PushScheduled, delayed(time.Hour, "a", "1"))[0]
		stored := f.get(t, own, first.TimerKey)

		retry := peer.push(t, own, broker.Duplicate, delayed(0, "a", "2"))[0]
		require.Equal(t, first.MessageID, retry.MessageID)
		require.Equal(t, first.TimerKey, retry.TimerKey)
		require.Equal(t, stored, f.get(t, own, first.TimerKey))
		require.Empty(t, f.fire(t, own))
	})

	f.run(t, "a retry changes nothing after another broker has fired", func(t *testing.T, own uuid.UUID) {
		pushes := []timer.Push{delayed(0, "a", "1"), keyed("k", delayed(0, "b", "2"))}
		first := f.push(t, own, timer.PushScheduled, pushes...)
		require.ElementsMatch(t, []string{"1", "2"}, peer.fire(t, own))

		for range 2 { // from the log, and then from the cached window
			f.push(t, own, broker.Duplicate, pushes...)
			require.Nil(t, f.get(t, own, first[0].TimerKey))
			require.Nil(t, f.get(t, own, first[1].TimerKey))
		}
	})

	f.run(t, "the window ends", func(t *testing.T, own uuid.UUID) {
		f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))
		require.Equal(t, []string{"1"}, peer.fire(t, own))
		testkit.RunSQL(t, f.conn, `update waggle.segment set created_at = created_at - interval '61 minutes'`)
		f.push(t, own, timer.PushScheduled, delayed(0, "a", "2"))
	})

	f.run(t, "without a window only a pending timer counts", func(t *testing.T, own uuid.UUID) {
		f.setWindow(t, own, 0)
		for range 2 {
			f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))
			f.push(t, own, broker.Duplicate, delayed(0, "a", "2"))
			require.Equal(t, []string{"1"}, f.fire(t, own))
		}
	})

	f.run(t, "options changed on another broker apply", func(t *testing.T, own uuid.UUID) {
		f.setWindow(t, own, 0)
		f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))
		peer.setWindow(t, own, 3600)
		require.Equal(t, []string{"1"}, peer.fire(t, own))
		f.push(t, own, broker.Duplicate, delayed(0, "a", "2"))
	})

	f.run(t, "deleting the queue or cancelling the timer frees the ID", func(t *testing.T, own uuid.UUID) {
		f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))
		require.Equal(t, []string{"1"}, f.fire(t, own))
		peer.deleteQueue(t, own, "q")

		results, err := f.transact(t, own, func() {}, delayed(0, "a", "2"))
		require.NoError(t, err)
		require.Equal(t, timer.Cancelled, f.do(t, own, cancel(results[0].TimerKey))[0].Status)
		f.push(t, own, timer.PushScheduled, delayed(0, "a", "3"))
		require.Equal(t, []string{"3"}, f.fire(t, own))
	})

	f.run(t, "the ID is scoped by tenant, queue and partition", func(t *testing.T, own uuid.UUID) {
		push := delayed(time.Hour, "a", "1")
		otherQueue, otherPartition := push, push
		otherQueue.Item.Queue, otherPartition.Item.Partition = "r", "other"
		foreign := f.push(t, uuid.New(), timer.PushScheduled, push)[0]

		first := f.push(t, own, timer.PushScheduled, push, otherQueue, otherPartition, keyed("p", push))[0]
		require.NotEqual(t, foreign.MessageID, first.MessageID)
		require.Equal(t, first.MessageID, f.push(t, own, broker.Duplicate, push)[0].MessageID)
	})

	f.run(t, "the first item of a request wins", func(t *testing.T, own uuid.UUID) {
		results := f.service.Push(t.Context(), own, "", []timer.Push{delayed(0, "a", "1"), delayed(0, "a", "2")})
		require.Equal(t, broker.Duplicate, results[1].Status)
		require.Equal(t, results[0].MessageID, results[1].MessageID)
		require.Equal(t, []string{"1"}, f.fire(t, own))
	})

	f.run(t, "items without an ID are never duplicates", func(t *testing.T, own uuid.UUID) {
		results := f.push(t, own, timer.PushScheduled, delayed(0, "", "1"), delayed(0, "", "2"))
		require.Equal(t, results[0].MessageID.String(), results[0].TransactionID)
		require.Equal(t, []string{"1", "2"}, f.fire(t, own))
	})

	f.run(t, "pushes with and without a delay share their IDs", func(t *testing.T, own uuid.UUID) {
		require.Equal(t, broker.Queued, peer.pushNow(t, own, delayed(0, "a", "1")))
		f.push(t, own, broker.Duplicate, delayed(0, "a", "late"))

		pending := f.push(t, own, timer.PushScheduled, delayed(0, "b", "overtaken"))[0]
		require.Equal(t, broker.Queued, peer.pushNow(t, own, delayed(0, "b", "2")))
		require.Equal(t, []string{"1", "2"}, f.fire(t, own))
		require.Nil(t, f.get(t, own, pending.TimerKey))
	})

	f.run(t, "explicit timers repeat an ID, in order with delayed pushes", func(t *testing.T, own uuid.UUID) {
		lookalike := after(-time.Minute, "push:a", "4")
		lookalike.Message.TransactionID = "a"
		f.push(t, own, timer.PushScheduled, delayed(-4*time.Minute, "a", "1"), delayed(-2*time.Minute, "b", "3"))
		f.do(t, own, after(-3*time.Minute, "a", "2"), lookalike)
		require.Equal(t, []string{"1", "2", "3", "4"}, f.fire(t, own))
	})

	f.run(t, "a firing just before the transaction rolls it back", func(t *testing.T, own uuid.UUID) {
		f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))
		fire := func() { require.Equal(t, []string{"1"}, peer.fire(t, own)) }

		_, err := f.transact(t, own, fire, delayed(0, "b", "2"), delayed(0, "a", "1"))
		var rollback *broker.Rollback
		require.ErrorAs(t, err, &rollback)
		require.Equal(t, broker.ReasonDuplicate, rollback.Reason)
		require.Empty(t, f.fire(t, own))
	})

	f.run(t, "a transaction that rolls back leaves no ID in the window", func(t *testing.T, own uuid.UUID) {
		pending, plain := delayed(time.Hour, "pending", "1"), delayed(0, "plain", "2")
		f.push(t, own, timer.PushScheduled, pending)

		_, err := f.service.PushWith(t.Context(), own, "", []timer.Push{pending}, func(rider timer.PushRider) error {
			operations := []broker.Operation{{Push: &plain.Item}}
			transaction := broker.Transaction{Tenant: own, Operations: operations, Riders: []broker.Rider{rider}}
			_, err := f.Env.Broker.Transact(t.Context(), transaction)
			return err
		})
		require.ErrorContains(t, err, "QDUP")
		require.Equal(t, broker.Queued, f.pushNow(t, own, plain))
	})

	f.run(t, "timer keys stay the same in every release", func(t *testing.T, own uuid.UUID) {
		push := delayed(time.Hour, "a", "1")
		results := f.push(t, own, timer.PushScheduled, push, keyed("k", push))
		require.Equal(t, "push:e1610a21ccf54960359121e8868bee5e", results[0].TimerKey)
		require.Equal(t, "push:322548a2d47145837f733d067de8e7d4", results[1].TimerKey)
	})
}

func TestARetryWaitsForAFiringThatHasNotCommitted(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	leader := f.peer(t)
	key := f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))[0].TimerKey

	// The trigger holds the firing after it has appended the message and removed the timer.
	testkit.RunSQL(t, f.conn, `create function waggle.hold() returns trigger language plpgsql set lock_timeout = 0
			as 'begin perform pg_advisory_xact_lock(1); return null; end';
		create trigger hold after delete on waggle.timer execute function waggle.hold();
		select pg_advisory_lock(1)`)
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, leader.service.Fire(t.Context())) })
	firing := pgtest.AwaitBlocked(t, f.URL, f.conn.PgConn().PID())

	var retry []timer.PushResult
	running.Go(func() { retry = f.service.Push(t.Context(), own, "", []timer.Push{delayed(time.Hour, "a", "2")}) })
	pgtest.AwaitBlocked(t, f.URL, firing)
	testkit.RunSQL(t, f.conn, `select pg_advisory_unlock(1)`)
	running.Wait()

	require.Equal(t, broker.Duplicate, retry[0].Status, retry[0].Cause)
	require.Nil(t, f.get(t, own, key))
	require.Equal(t, []string{"1"}, f.Consume(t, own, "q"))
}

func TestARetryFindsATimerThatFiresAfterItsInsert(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	proxy := pgtest.NewProxy(t, f.URL)
	retrying := fixture{Plane: &featuretest.Plane{URL: proxy.URL()}}.peer(t)
	f.push(t, own, timer.PushScheduled, delayed(0, "a", "1"))

	proxy.Tap(func(sent pgtest.Sent) {
		if strings.HasPrefix(sent.SQL, "-- MessageIDs") {
			assert.NoError(t, f.service.Fire(t.Context()))
		}
	})
	during := retrying.push(t, own, broker.Duplicate, delayed(0, "a", "2"))

	require.Equal(t, []string{"1"}, f.Consume(t, own, "q"))
	afterwards := f.push(t, own, broker.Duplicate, delayed(0, "a", "3"))
	require.Equal(t, afterwards[0].MessageID, during[0].MessageID)
}

func TestRetriesRaceTwoLeaders(t *testing.T) { raceTwoLeaders(t, 12) }

func TestManyRetriesRaceTwoLeaders(t *testing.T) {
	longtest.Require(t)
	raceTwoLeaders(t, 1500)
}

// raceTwoLeaders has three brokers push each ID at once, and go on until its timer has fired. Two of them fire.
func raceTwoLeaders(t *testing.T, ids int) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	brokers := []fixture{f.peer(t), f.peer(t), f.peer(t)}

	ctx, stop := context.WithCancel(t.Context())
	var leaders sync.WaitGroup
	defer leaders.Wait()
	defer stop()
	for _, b := range brokers[:2] {
		leaders.Go(func() { b.service.Run(ctx) })
	}

	var want []string
	for i := range ids {
		push := delayed(time.Duration(i%8)*time.Millisecond, strconv.Itoa(i), strconv.Itoa(i))
		want = append(want, string(push.Item.Payload))

		var scheduled atomic.Int64
		var producers sync.WaitGroup
		for _, b := range brokers {
			producers.Go(func() { scheduled.Add(b.retryUntilFired(t, own, push)) })
		}
		producers.Wait()
		require.EqualValues(t, 1, scheduled.Load(), "ID %d", i)
	}
	require.Equal(t, want, f.Consume(t, own, "q"))
}

// retryUntilFired returns how often the push was scheduled.
func (f fixture) retryUntilFired(t *testing.T, tenant uuid.UUID, push timer.Push) (scheduled int64) {
	for scheduled < 2 {
		result := f.service.Push(t.Context(), tenant, "", []timer.Push{push})[0]
		if result.NotStored() && fault.Retryable(result.Cause.Reason) {
			continue
		}
		if !assert.NotEqual(t, broker.Failed, result.Status, result.Cause) {
			break
		}
		if result.Status == timer.PushScheduled {
			scheduled++
		}

		f.service.Loop.Wake()
		pending, err := f.service.Get(t.Context(), timer.ID{Tenant: tenant, Queue: "q", Key: result.TimerKey})
		if !assert.NoError(t, err) || pending == nil {
			break
		}
	}
	return scheduled
}

func TestDelayedPushesMeetTheLimitsOfTimers(t *testing.T) {
	t.Parallel()
	f := newFixture(t)

	f.run(t, "a duplicate needs no quota", func(t *testing.T, own uuid.UUID) {
		for i := range 5 {
			f.push(t, own, timer.PushScheduled, delayed(time.Hour, strconv.Itoa(i), "1"))
		}
		refused := f.push(t, own, broker.Failed, delayed(0, "sixth", "1"))[0]
		require.Equal(t, fault.TenantLimit, refused.Cause.Reason)
		require.Contains(t, refused.Reason, "--max-timers")
		f.push(t, own, broker.Duplicate, delayed(time.Hour, "0", "1"))
		require.Empty(t, f.fire(t, own))
	})

	f.run(t, "a long push keeps its order", func(t *testing.T, own uuid.UUID) {
		var pushes []timer.Push
		var want []string
		for i := range timer.MaxPushes + 2 {
			want = append(want, strconv.Itoa(i))
			pushes = append(pushes, delayed(0, want[i], want[i]))
		}
		f.peer(t).push(t, own, timer.PushScheduled, pushes...)
		require.Equal(t, want, f.fire(t, own))
	})

	f.run(t, "a broker without a key refuses only the encrypted queue", func(t *testing.T, own uuid.UUID) {
		plain := delayed(time.Hour, "a", "1")
		plain.Item.Queue = "plain"
		f.push(t, own, timer.PushScheduled, delayed(time.Hour, "cached", "1"))
		testkit.RunSQL(t, f.conn, `delete from waggle.timer`)
		withKey := f.withKeys(t, oldKey)
		withKey.encrypt(t, own, "q", true)

		results := f.service.Push(t.Context(), own, "", []timer.Push{delayed(0, "a", secret), plain})
		require.Equal(t, fault.Encryption, results[0].Cause.Reason)
		require.Equal(t, timer.PushScheduled, results[1].Status)

		push := keyed("k", delayed(0, "a", secret))
		key := withKey.push(t, own, timer.PushScheduled, push)[0].TimerKey
		require.NotContains(t, string(f.get(t, own, key).Content), secret)
		require.False(t, withKey.firesInClear(t, own, "q"))
		withKey.push(t, own, broker.Duplicate, push)
	})
}
