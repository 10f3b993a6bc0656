package timer_test

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature/timer"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func (f fixture) hasQueue(t *testing.T, tenant uuid.UUID) bool {
	t.Helper()
	return f.countRows(t, "queue where tenant = $1 and name = 'q'", tenant) > 0
}

// deleteOnly deletes the queue "q" like a broker that is killed before it cancels the held timers.
func (f fixture) deleteOnly(t *testing.T, tenant uuid.UUID) {
	t.Helper()
	_, err := f.Env.DB.DeleteQueue(t.Context(), pg.QueueName{Tenant: tenant, Name: "q"})
	require.NoError(t, err)
}

func TestADeletedQueueStaysDeleted(t *testing.T) {
	t.Parallel()
	f := newFixture(t).peer(t)
	leader := f.peer(t)

	withHeader := held("1", "2")
	withHeader[0].Item.Metadata = segment.Metadata{}.WithHeader([]byte("name"), []byte("value"))

	caches := map[string]func(*testing.T, broker.SQSQueue){
		"nothing":   func(*testing.T, broker.SQSQueue) {},
		"the queue": func(t *testing.T, q broker.SQSQueue) { leader.currentQueue(t, q.Tenant(), "q") },
		"the partition": func(t *testing.T, q broker.SQSQueue) {
			f.hold(t, q, withHeader...)
			f.makeDue(t)
			require.Len(t, leader.fire(t, q.Tenant()), 2)
		},
	}
	for cached, fillCache := range caches {
		// prepare leaves two due timers.
		prepare := func(t *testing.T, own uuid.UUID, pushes []timer.Push) {
			fillCache(t, f.createQueue(t, own, "q"))
			f.hold(t, f.currentQueue(t, own, "q"), pushes...)
			f.makeDue(t)
		}

		f.run(t, "the leader has read the timers and cached "+cached, func(t *testing.T, own uuid.UUID) {
			prepare(t, own, withHeader)
			due := f.due(t, 10, 1<<20)
			f.deleteQueue(t, own, "q")
			require.Zero(t, f.countRows(t, "timer"))

			require.NoError(t, leader.service.FireTimers(t.Context(), due))
			require.False(t, f.hasQueue(t, own))
		})

		f.run(t, "timers are left and the leader has cached "+cached, func(t *testing.T, own uuid.UUID) {
			prepare(t, own, held("1", "2"))
			f.deleteOnly(t, own)
			f.hold(t, f.createQueue(t, own, "r"), held("3")...)
			f.do(t, own, inQueue("r", after(0, "a", "4")))
			f.makeDue(t)

			require.NoError(t, leader.service.Fire(t.Context()))
			require.False(t, f.hasQueue(t, own))
			require.Zero(t, f.countRows(t, "timer"))
			require.ElementsMatch(t, []string{"3", "4"}, f.Consume(t, own, "r"))
		})

		f.run(t, "the name is reused and the leader has cached "+cached, func(t *testing.T, own uuid.UUID) {
			for _, fresh := range [][]string{nil, {"3"}} {
				prepare(t, own, held("1", "2"))
				f.deleteOnly(t, own)
				q := f.createQueue(t, own, "q")
				f.hold(t, q, held(fresh...)...)
				require.Len(t, fresh, f.countHeld(t, q))
				f.makeDue(t)

				require.Equal(t, fresh, leader.fire(t, own))
				require.Zero(t, f.countRows(t, "timer"))
			}
		})
	}
}

func TestHoldWaitsForADeletion(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	q := f.createQueue(t, uuid.New(), "q")
	f.hold(t, q, held("1")...)

	deleter := testkit.ConnectTo(t, f.URL)
	testkit.RunSQL(t, deleter, `begin; delete from waggle.queue; delete from waggle.timer`)
	done := make(chan error, 1)
	go func() {
		_, err := f.service.Hold(t.Context(), q, "", held("2"))
		done <- err
	}()
	pgtest.AwaitBlocked(t, f.URL, deleter.PgConn().PID())

	testkit.RunSQL(t, deleter, `commit`)
	require.ErrorIs(t, <-done, broker.ErrQueueChanged)
	require.Zero(t, f.countRows(t, "timer"))
}

func TestCancelHeld(t *testing.T) {
	t.Parallel()
	f := newFixture(t).peer(t)

	for name, outcome := range map[string][2]string{
		"waits for a firing that fails":    {`delete from waggle.timer`, `rollback`},
		"waits for a firing that succeeds": {`delete from waggle.timer`, `commit`},
		"waits for a postponement":         {`update waggle.timer set attempts = 1`, `commit`},
	} {
		f.run(t, name, func(t *testing.T, own uuid.UUID) {
			q := f.createQueue(t, own, "q")
			ids := f.hold(t, q, held("1", "2")...)
			leader := testkit.ConnectTo(t, f.URL)
			testkit.RunSQL(t, leader, `begin`)
			testkit.RunSQL(t, leader, outcome[0]+` where message_id = $1`, ids[0])

			done := make(chan error, 1)
			go func() { done <- f.service.CancelHeld(t.Context(), q) }()
			pgtest.AwaitBlocked(t, f.URL, leader.PgConn().PID())

			testkit.RunSQL(t, leader, outcome[1])
			require.NoError(t, <-done)
			require.Zero(t, f.countRows(t, "timer"))
		})
	}

	f.run(t, "takes several transactions for many timers", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		f.hold(t, q, held("1")...)
		testkit.RunSQL(t, f.conn, `
			insert into waggle.timer (tenant, queue, timer_key, message_id, transaction_id, producer_sub, content, size,
			                          zstd, sealed, encrypted, deliver_at)
			select tenant, queue, $1::text || id, id, '', '', content, size, false, false, false, deliver_at
			from waggle.timer, (select gen_random_uuid() as id from generate_series(1, 1200)) ids`,
			pg.HeldTimerPrefix(q.ID()))
		require.Equal(t, 1201, f.countHeld(t, q), "dead timers count too")

		holder := testkit.ConnectTo(t, f.URL)
		testkit.RunSQL(t, holder, `begin; select from waggle.timer order by timer_key desc limit 1 for update`)
		done := make(chan error, 1)
		go func() { done <- f.service.CancelHeld(t.Context(), q) }()
		pgtest.AwaitBlocked(t, f.URL, holder.PgConn().PID())
		require.Equal(t, 201, f.countHeld(t, q))

		testkit.RunSQL(t, holder, `rollback`)
		require.NoError(t, <-done)
		require.Zero(t, f.countHeld(t, q))
	})
}

// traffic is two leaders, and senders that hold messages which are due at once.
type traffic struct {
	stop    context.CancelFunc
	running sync.WaitGroup

	mu       sync.Mutex // guards accepted
	accepted []uuid.UUID
}

// startTraffic returns once some messages have been accepted. A sender ends when the queue changes.
func startTraffic(t *testing.T, brokers []fixture, q broker.SQSQueue) *traffic {
	ctx, stop := context.WithCancel(t.Context())
	tr := &traffic{stop: stop}
	t.Cleanup(tr.end)

	pushes := held("1", "2")
	pushes[0].Delay, pushes[1].Delay, pushes[1].Item.Partition = 0, 0, "1"
	for _, f := range brokers {
		tr.running.Go(func() {
			for ctx.Err() == nil {
				assert.NoError(t, f.service.Fire(context.WithoutCancel(ctx)))
			}
		})
		for range 3 {
			tr.running.Go(func() { tr.send(ctx, t, f.service, q, pushes) })
		}
	}

	testkit.Eventually(t, "messages are accepted", func() bool { return len(tr.ids()) >= 100 })
	return tr
}

func (tr *traffic) send(ctx context.Context, t *testing.T, s *timer.Service, q broker.SQSQueue, pushes []timer.Push) {
	for ctx.Err() == nil {
		ids, err := s.Hold(context.WithoutCancel(ctx), q, "", pushes)
		if errors.Is(err, broker.ErrQueueChanged) || !assert.NoError(t, err) {
			return
		}

		tr.mu.Lock()
		tr.accepted = append(tr.accepted, ids...)
		tr.mu.Unlock()
	}
}

func (tr *traffic) ids() []uuid.UUID {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.accepted
}

func (tr *traffic) end() {
	tr.stop()
	tr.running.Wait()
}

// drain fires the remaining timers and returns the IDs of the queue's messages.
func (f fixture) drain(t *testing.T, q broker.SQSQueue) (ids []uuid.UUID) {
	for f.countHeld(t, q) > 0 {
		f.makeDue(t)
		require.NoError(t, f.service.Fire(t.Context()))
	}
	for _, m := range f.popAll(t, q.Tenant()) {
		ids = append(ids, m.ID)
	}
	return ids
}

func TestHeldMessagesWithTwoLeaders(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	brokers := []fixture{f.peer(t), f.peer(t)}

	f.run(t, "each fires once", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		tr := startTraffic(t, brokers, q)
		tr.end()
		require.ElementsMatch(t, tr.ids(), f.drain(t, q))
	})

	f.run(t, "none survives a later purge", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		tr := startTraffic(t, brokers, q)
		earlier := tr.ids()
		_, err := f.Env.Broker.PurgeQueue(t.Context(), own, "q")
		require.NoError(t, err)
		tr.end()

		for _, id := range f.drain(t, q) {
			require.NotContains(t, earlier, id)
		}
	})

	f.run(t, "none survives a deletion", func(t *testing.T, own uuid.UUID) {
		tr := startTraffic(t, brokers, f.createQueue(t, own, "q"))
		f.deleteQueue(t, own, "q")
		require.Zero(t, f.countRows(t, "timer"))

		tr.end()
		require.Zero(t, f.countRows(t, "timer"))
		require.False(t, f.hasQueue(t, own))
	})
}
