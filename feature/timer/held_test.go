package timer_test

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/timer"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit"
	"waggle/pg"
)

// createQueue creates or changes a queue, and returns its current version.
func (f fixture) createQueue(t *testing.T, tenant uuid.UUID, name string) broker.SQSQueue {
	t.Helper()
	request := broker.ConfigureRequest{Tenant: tenant, Queue: name, Options: map[string]any{"leaseTime": 30.0}}
	_, err := f.Env.Broker.Configure(t.Context(), request)
	require.NoError(t, err)
	return f.currentQueue(t, tenant, name)
}

func (f fixture) currentQueue(t *testing.T, tenant uuid.UUID, name string) broker.SQSQueue {
	t.Helper()
	q, err := f.Env.Broker.RefreshSQSQueue(t.Context(), tenant, name)
	require.NoError(t, err)
	return q
}

// held returns messages that are due in an hour.
func held(payloads ...string) []timer.Push {
	pushes := make([]timer.Push, len(payloads))
	for i, payload := range payloads {
		pushes[i] = timer.Push{Item: broker.PushItem{Partition: "0", Payload: []byte(payload)}, Delay: time.Hour}
	}
	return pushes
}

func (f fixture) hold(t *testing.T, q broker.SQSQueue, pushes ...timer.Push) []uuid.UUID {
	t.Helper()
	ids, err := f.service.Hold(t.Context(), q, "sender", pushes)
	require.NoError(t, err)
	require.Len(t, ids, len(pushes))
	return ids
}

// refusedHold returns the reason for which Hold refuses the messages.
func (f fixture) refusedHold(t *testing.T, q broker.SQSQueue, pushes ...timer.Push) string {
	t.Helper()
	before := f.countRows(t, "timer")
	_, err := f.service.Hold(t.Context(), q, "", pushes)
	require.Error(t, err)
	require.Equal(t, before, f.countRows(t, "timer"))
	return string(broker.CauseOf(err).Reason)
}

func (f fixture) countHeld(t *testing.T, q broker.SQSQueue) int {
	t.Helper()
	return f.countRows(t, "timer where timer_key = $1 || message_id::text", pg.HeldTimerPrefix(q.ID()))
}

func (f fixture) countRows(t *testing.T, table string, args ...any) (count int) {
	t.Helper()
	require.NoError(t, f.conn.QueryRow(t.Context(), "select count(*) from waggle."+table, args...).Scan(&count))
	return count
}

func (f fixture) makeDue(t *testing.T) {
	t.Helper()
	testkit.RunSQL(t, f.conn, `update waggle.timer set due_at = now()`)
}

// with returns the fixture with another service, which has its own metrics, rate limit and counts.
func (f fixture) with(t *testing.T, maxTimers int64, change func(*feature.Env)) fixture {
	other := f.peer(t)
	env := other.Env
	env.Registerer = nil
	change(&env)
	other.service = timer.New(env, maxTimers)
	return other
}

// popAll consumes the queue "q" and returns copies of its messages.
func (f fixture) popAll(t *testing.T, tenant uuid.UUID) (messages []broker.Message) {
	t.Helper()
	request := broker.PopRequest{Tenant: tenant, Queue: "q", Batch: 10_000, Partitions: 64, AutoAck: true}
	for {
		answer, err := f.Env.Broker.Pop(t.Context(), request)
		require.NoError(t, err)
		if answer == nil || len(answer.Parts) == 0 {
			return messages
		}

		for _, part := range answer.Parts {
			for _, m := range part.Messages {
				messages = append(messages, broker.Message{
					ID:          m.ID,
					ProducerSub: strings.Clone(m.ProducerSub),
					Payload:     append([]byte{}, m.Payload...),
					Metadata:    append(segment.Metadata{}, m.Metadata...),
				})
			}
		}
		answer.Release()
	}
}

func TestHeldMessagesFire(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	leader := f.peer(t)

	f.run(t, "when due, once, and under their IDs", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		pushes := held("1", "1")
		pushes[1].Item.Metadata = segment.Metadata{}.WithHeader([]byte("name"), []byte("value"))
		ids := f.hold(t, q, pushes...)
		require.Equal(t, 2, f.countRows(t, `timer where due_at - created_at between '59 minutes' and '61 minutes'`))
		require.Empty(t, leader.fire(t, own))
		require.Equal(t, 2, f.countHeld(t, q))

		f.makeDue(t)
		require.NoError(t, leader.service.Fire(t.Context()))
		messages := f.popAll(t, own)
		require.Len(t, messages, 2, "equal messages are not duplicates")
		require.Equal(t, ids, []uuid.UUID{messages[0].ID, messages[1].ID})
		require.Equal(t, "sender", messages[0].ProducerSub)
		require.Equal(t, pushes[1].Item.Metadata, messages[1].Metadata)
		require.Zero(t, f.countHeld(t, q))
		require.Empty(t, leader.fire(t, own))
	})

	f.run(t, "after the queue's options have changed", func(t *testing.T, own uuid.UUID) {
		f.hold(t, f.createQueue(t, own, "q"), held("1")...)
		leader.currentQueue(t, own, "q")
		f.setWindow(t, own, 10)
		f.makeDue(t)
		require.Equal(t, []string{"1"}, leader.fire(t, own))
	})

	f.run(t, "although the leader has cached an earlier queue", func(t *testing.T, own uuid.UUID) {
		leader.createQueue(t, own, "q")
		f.deleteQueue(t, own, "q")
		f.hold(t, f.createQueue(t, own, "q"), held("1")...)
		f.makeDue(t)
		require.Equal(t, []string{"1"}, leader.fire(t, own))
	})

	f.run(t, "in order with the other timers of their partition", func(t *testing.T, own uuid.UUID) {
		first, last := after(0, "a", "1"), delayed(0, "b", "3")
		first.Message.Partition, last.Item.Partition = "0", "0"
		f.do(t, own, first)
		f.hold(t, f.createQueue(t, own, "q"), held("2")...)
		f.push(t, own, timer.PushScheduled, last)
		f.makeDue(t)
		require.Equal(t, []string{"1", "2", "3"}, leader.fire(t, own))
	})

	f.run(t, "beyond the size limits of other timers", func(t *testing.T, own uuid.UUID) {
		large := held(`"` + strings.Repeat(`\"`, 1<<20) + `"`)
		large[0].Item.Metadata = segment.Metadata{}.WithRawKey(make([]byte, timer.MaxMetadataBytes+20<<10))
		f.hold(t, f.createQueue(t, own, "q"), large...)
		f.makeDue(t)
		require.NoError(t, leader.service.Fire(t.Context()))

		messages := f.popAll(t, own)
		require.Len(t, messages, 1)
		require.True(t, string(large[0].Item.Payload) == string(messages[0].Payload))
		require.True(t, string(large[0].Item.Metadata) == string(messages[0].Metadata))
	})
}

func TestHoldRefusesAQueueFromBeforeARestore(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	q := f.createQueue(t, uuid.New(), "q")
	f.hold(t, q, held("0")...) // it fills the caches, so that the next one's insert is the first to meet the restore
	testkit.RunSQL(t, f.conn, `delete from waggle.timer; update waggle.schema_step set name = name`)

	_, err := f.service.Hold(t.Context(), q, "", held("1"))
	require.ErrorIs(t, err, broker.ErrQueueChanged)
	require.Zero(t, f.countRows(t, "timer"))
	require.ErrorIs(t, f.service.CancelHeld(t.Context(), q), pg.ErrHistoryChanged)
}

func TestHoldRefuses(t *testing.T) {
	t.Parallel()
	f := newFixture(t)

	f.run(t, "an outdated version", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		f.setWindow(t, own, 10)
		_, err := f.service.Hold(t.Context(), q, "", held("1"))
		require.ErrorIs(t, err, broker.ErrQueueChanged)
		require.Zero(t, f.countRows(t, "timer"))
	})

	f.run(t, "a deleted or recreated queue", func(t *testing.T, own uuid.UUID) {
		used, unused := f.createQueue(t, own, "q"), f.createQueue(t, own, "unused")
		f.hold(t, used, held("1")...)
		f.deleteQueue(t, own, "q")
		f.deleteQueue(t, own, "unused")
		require.Equal(t, used.Version(), f.createQueue(t, own, "q").Version())

		for _, q := range []broker.SQSQueue{used, unused} {
			_, err := f.service.Hold(t.Context(), q, "", held("2"))
			require.ErrorIs(t, err, broker.ErrQueueChanged)
		}
		require.Zero(t, f.countRows(t, "timer"))
	})

	f.run(t, "all messages if one exceeds the quota", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		f.hold(t, q, held("1", "2", "3", "4")...)
		require.EqualValues(t, fault.TenantLimit, f.refusedHold(t, q, held("5", "6")...))
		f.hold(t, q, held("5")...)

		require.NoError(t, f.service.CancelHeld(t.Context(), q))
		f.hold(t, q, held("1", "2", "3", "4", "5")...)
	})

	f.run(t, "a message that could not fire", func(t *testing.T, own uuid.UUID) {
		f.refusedHold(t, f.createQueue(t, own, "q"), held(strings.Repeat("1", 8<<20))...)
	})

	f.run(t, "a tenant without a grant, which can still count and cancel", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		f.hold(t, q, held("1")...)
		gated := f.with(t, 5, func(env *feature.Env) { env.Tenants = []uuid.UUID{uuid.New()} })
		require.EqualValues(t, fault.TenantLimit, gated.refusedHold(t, q, held("2")...))

		require.Equal(t, 1, gated.countHeld(t, q))
		require.NoError(t, gated.service.CancelHeld(t.Context(), q))
		require.Zero(t, gated.countHeld(t, q))
	})

	f.run(t, "a tenant beyond its rate, which can still count and cancel", func(t *testing.T, own uuid.UUID) {
		q := f.createQueue(t, own, "q")
		limited := f.with(t, 5, func(env *feature.Env) { env.Rate = 0 })
		require.NoError(t, limited.service.Gate.Allow(own, 255))
		limited.hold(t, q, held("1")...)
		require.EqualValues(t, fault.Overloaded, limited.refusedHold(t, q, held("2")...))

		require.Equal(t, 1, limited.countHeld(t, q))
		require.NoError(t, limited.service.CancelHeld(t.Context(), q))
	})

	f.run(t, "while scheduling is switched off", func(t *testing.T, own uuid.UUID) {
		require.NoError(t, f.Env.Switches.Change(t.Context(), switches.TimerSchedulingDisabled, 0))
		require.EqualValues(t, fault.TenantLimit, f.refusedHold(t, f.createQueue(t, own, "q"), held("1")...))
	})
}

func TestHoldCreatesItsPartitions(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	pushes := held("1", "2", "3")
	pushes[1].Item.Partition = "1"

	f.hold(t, f.createQueue(t, uuid.New(), "q"), pushes...)
	require.Equal(t, 2, f.countRows(t, "partition where name in ('0', '1')"), "no tenant limit can stop the firing")
}

func TestHoldAnnouncesAShortDelay(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	q := f.createQueue(t, uuid.New(), "q")
	announced := 0
	f.service.Loop.Announce = func() { announced++ }

	pushes := held("1", "2")
	f.hold(t, q, pushes...)
	require.Zero(t, announced)

	pushes[1].Delay = time.Second
	f.hold(t, q, pushes...)
	require.Equal(t, 1, announced)
}

func TestHeldMessagesAreEncrypted(t *testing.T) {
	t.Parallel()
	keyless := newFixture(t)
	f := keyless.withKeys(t, oldKey)

	f.run(t, "while they wait and afterwards", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		f.hold(t, f.currentQueue(t, own, "q"), held(secret)...)
		require.Zero(t, f.countRows(t, "timer where position($1::bytea in content) > 0", []byte(secret)))
		require.False(t, f.firesInClear(t, own, "q"))
	})

	f.run(t, "or refused by a broker without a key", func(t *testing.T, own uuid.UUID) {
		f.encrypt(t, own, "q", true)
		require.EqualValues(t, fault.Encryption, keyless.refusedHold(t, f.currentQueue(t, own, "q"), held(secret)...))
	})

	f.run(t, "by a later leader if this one has no key", func(t *testing.T, own uuid.UUID) {
		q := keyless.createQueue(t, own, "q")
		keyless.hold(t, q, held(secret)...)
		f.encrypt(t, own, "q", true)
		f.makeDue(t)
		require.NoError(t, keyless.service.Fire(t.Context()))
		require.Equal(t, 1, f.countRows(t, "timer where attempts = 0 and last_error is not null"))

		require.False(t, f.firesInClear(t, own, "q"))
	})
}

func TestOnlyAQueuesOwnTimersAreHeld(t *testing.T) {
	t.Parallel()
	f := newFixture(t).peer(t)

	removals := map[string]func(*testing.T, broker.SQSQueue){
		"CancelHeld": func(t *testing.T, q broker.SQSQueue) {
			require.NoError(t, f.service.CancelHeld(t.Context(), q))
		},
		"a purge": func(t *testing.T, q broker.SQSQueue) {
			purged, err := f.Env.Broker.PurgeQueue(t.Context(), q.Tenant(), q.Name())
			require.NoError(t, err)
			require.EqualValues(t, 1, purged)
		},
		"a deletion": func(t *testing.T, q broker.SQSQueue) { f.deleteQueue(t, q.Tenant(), q.Name()) },
	}
	for name, remove := range removals {
		f.run(t, name, func(t *testing.T, own uuid.UUID) {
			q := f.createQueue(t, own, "q")
			neighbors := []broker.SQSQueue{f.createQueue(t, own, "r"), f.createQueue(t, uuid.New(), "q")}
			for _, neighbor := range neighbors {
				f.hold(t, neighbor, held("0")...)
			}
			f.hold(t, q, held("0")...)

			prefix := pg.HeldTimerPrefix(q.ID())
			f.do(t, own, after(0, "sqs:", "1"), after(0, prefix+"a", "2"), after(0, prefix+uuid.NewString(), "3"))
			require.Equal(t, 1, f.countHeld(t, q))

			remove(t, q)
			require.Zero(t, f.countHeld(t, q))
			for _, neighbor := range neighbors {
				require.Equal(t, 1, f.countHeld(t, neighbor))
			}

			f.makeDue(t)
			require.ElementsMatch(t, []string{"1", "2", "3"}, f.fire(t, own), "explicit timers outlive their queue")
		})
	}
}
