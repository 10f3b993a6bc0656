package growthtest_test

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// fireTimers stores timers that are due, and waits until they have fired.
func (s *site) fireTimers(t *testing.T, count int) {
	s.exec(t, `insert into waggle.timer (tenant, queue, timer_key, partition, transaction_id, message_id, producer_sub,
			content, size, zstd, sealed, encrypted, deliver_at, due_at)
		select tenant, 'fired', n, 'p', n, gen_random_uuid(), producer_sub, content, size, zstd, sealed, encrypted,
			now(), now() - random() * interval '1 minute'
		from waggle.timer, generate_series(1, $1) n
		where tenant = (select tenant from waggle.queue where name = 'model') and queue = 'model'`, count)
	s.awaitTimers(t)
}

func (s *site) awaitTimers(t *testing.T) {
	testkit.AwaitSQL(t, s.conn, "(select max(due_at) from waggle.timer where due_at <= now()) is null")
}

// timerCost schedules, replaces, cancels and fires timers, of which some have a past due time.
func (s *site) timerCost(t *testing.T) cost {
	apply := func(operation client.TimerOp) {
		_, err := s.clients[0].Timers(t.Context(), operation)
		require.NoError(t, err)
	}

	item := client.Item{Queue: "fired", Partition: "p", Payload: json.RawMessage("1")}
	return s.measure(t, func() {
		for range 20 {
			replaced, cancelled := uuid.NewString(), uuid.NewString()
			apply(client.TimerAfter(replaced, time.Hour, item))
			apply(client.TimerAfter(cancelled, time.Hour, item))
			apply(client.TimerCancel(item.Queue, cancelled))
			apply(client.TimerAfter(replaced, 0, item))
			s.awaitTimers(t)

			apply(client.TimerAt(uuid.NewString(), time.Now().Add(-time.Hour), item))
			s.awaitTimers(t)
		}
	})
}

func TestBackgroundTimersUnderASnapshot(t *testing.T) {
	t.Parallel()
	s := startLeader(t, usualScale)
	s.timerCost(t)
	before := s.timerCost(t)

	s.holdSnapshot(t)
	s.exec(t, "delete from waggle.timer where queue = 'old-jobs'") // as if they were cancelled
	s.fireTimers(t, sweptRows)

	// Polls read the rows of the last seconds again.
	for range testkit.Polls(3*time.Second, 200*time.Millisecond) {
		s.timerCost(t)
	}
	requireWithin(t, 3, before, s.timerCost(t))
}

func TestBackgroundSchedulesUnderASnapshot(t *testing.T) {
	t.Parallel()
	s := startLeader(t, usualScale)
	s.holdSnapshot(t)

	// Each tick leaves one dead row. These schedules catch up on none, so they make no timers.
	s.exec(t, `insert into waggle.schedule (tenant, name, cron, timezone, catch_up, queue, producer_sub, content, size,
			sealed, next_at)
		select gen_random_uuid(), n, '@every 1000h', 'UTC', 'none', 'q', '', '', 0, false,
			now() - interval '1 hour' - random() * interval '1 hour'
		from generate_series(1, $1) n`, sweptRows/3)
	testkit.AwaitSQL(t, s.conn, "(select max(next_at) from waggle.schedule where next_at <= now()) is null")

	testkit.Eventually(t, "a poll passes no dead rows", func() bool {
		poll := s.measure(t, func() { testkit.Pace(time.Second) })["next"]
		return poll.calls > 0 && poll.pages < noisePages
	})
}
