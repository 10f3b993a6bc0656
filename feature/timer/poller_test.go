package timer_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/feature/timer"
	"waggle/feature/timer/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/schema"
)

// copyTimers stores $1 copies of the timer "model" that are due after $2, with the columns that every release writes.
const copyTimers = `insert into waggle.timer (tenant, queue, timer_key, partition, transaction_id, message_id,
		producer_sub, content, size, zstd, sealed, encrypted, deliver_at, due_at)
	select tenant, queue, n, partition, n, gen_random_uuid(), producer_sub, content, size, zstd, sealed, encrypted,
		now() + $2::interval, now() + $2::interval - n * interval '1 microsecond'
	from waggle.timer, generate_series(1, $1) n where timer_key = 'model'`

// bounded is a leader whose polls have a lower bound.
type bounded struct {
	fixture
	leader *timer.Leader
	tenant uuid.UUID
}

func newBounded(t *testing.T) bounded {
	plane := featuretest.New(t)
	f := fixture{plane, timer.New(plane.Env, 100), testkit.ConnectTo(t, plane.URL)}
	_, err := schema.BuildIndexes(t.Context(), f.URL, zap.NewNop())
	require.NoError(t, err)

	b := bounded{fixture: f, leader: &timer.Leader{Service: f.service}, tenant: uuid.New()}
	b.do(t, b.tenant, after(time.Hour, "model", "copy"))
	b.passBound(t, time.Now())
	return b
}

// passBound polls until the bound has passed a time.
func (b bounded) passBound(t *testing.T, at time.Time, full ...pg.QueueName) {
	testkit.Eventually(t, "the bound has advanced", func() bool {
		_, err := b.leader.Poll(t.Context(), full...)
		require.NoError(t, err)
		return b.leader.Bound(t.Context()).After(at)
	})
}

func (b bounded) fired(t *testing.T) []string {
	require.NoError(t, b.leader.Fire(t.Context()))
	return b.Consume(t, b.tenant, "q")
}

func TestTheLowerBoundSkipsNoTimer(t *testing.T) {
	t.Parallel()
	b := newBounded(t)

	t.Run("with a past due time", func(t *testing.T) {
		b.do(t, b.tenant, after(time.Hour, "replaced", "old"))
		b.do(t, b.tenant, after(0, "now", "3"), after(-time.Minute, "past", "2"), after(-time.Hour, "replaced", "1"))
		require.Equal(t, []string{"1", "2", "3"}, b.fired(t))
	})

	t.Run("that was locked", func(t *testing.T) {
		b.do(t, b.tenant, after(-time.Hour, "locked", "1"))
		b.passBound(t, time.Now())
		testkit.RunSQL(t, b.conn, `begin; select from waggle.timer for update`)
		require.Empty(t, b.fired(t))

		testkit.RunSQL(t, b.conn, `rollback`)
		require.Equal(t, []string{"1"}, b.fired(t))
	})

	t.Run("of a queue that was full", func(t *testing.T) {
		b.do(t, b.tenant, after(-time.Hour, "past", "1"), after(0, "now", "2"))
		b.passBound(t, time.Now(), pg.QueueName{Tenant: b.tenant, Name: "q"})
		require.Equal(t, []string{"1", "2"}, b.fired(t))
	})

	t.Run("that is retried", func(t *testing.T) {
		b.do(t, b.tenant, after(-time.Hour, "retried", "1"))
		testkit.RunSQL(t, b.conn, `update waggle.timer set attempts = -3`) // shortens the delay to 250 ms
		require.NoError(t, store.Fail(t.Context(), b.Env.DB, b.due(t, 10, 1<<20), store.Failure{MaxAttempts: 5}))
		b.passBound(t, time.Now().Add(250*time.Millisecond))
		require.Equal(t, []string{"1"}, b.fired(t))
	})

	t.Run("that is repaired after a step back of the clock", func(t *testing.T) {
		b.do(t, b.tenant, after(time.Hour, "repaired", "1"))
		testkit.RunSQL(t, b.conn, `update waggle.timer set updated_at = due_at, due_at = now() - interval '1 minute'
			where timer_key = 'repaired'`)
		require.Equal(t, []string{"1"}, b.fired(t))
	})

	t.Run("of a backlog from an older release", func(t *testing.T) {
		testkit.RunSQL(t, b.conn, copyTimers, 1100, -time.Hour)
		b.passBound(t, time.Now())
		require.NoError(t, b.leader.Fire(t.Context()))
		require.Nil(t, b.get(t, b.tenant, "1100"), "the oldest fires first")
		require.Len(t, b.due(t, 1000, 1<<20), 100)

		require.NoError(t, b.leader.Fire(t.Context()))
		require.Empty(t, b.due(t, 1000, 1<<20))
	})

	t.Run("without its index", func(t *testing.T) {
		testkit.RunSQL(t, b.conn, `drop index waggle.timer_backdated`)
		b.do(t, b.tenant, after(-time.Hour, "past", "1"))
		require.NoError(t, b.leader.Fire(t.Context()))
		require.Nil(t, b.get(t, b.tenant, "past"))
	})
}

func TestTheLowerBoundSkipsNoLateCommit(t *testing.T) {
	t.Parallel()
	b := newBounded(t)

	t.Run("of a transaction that has written", func(t *testing.T) {
		testkit.RunSQL(t, b.conn, `begin`)
		began := time.Now()
		testkit.RunSQL(t, b.conn, copyTimers, 1, time.Millisecond)
		for range testkit.Polls(1500*time.Millisecond, 5*time.Millisecond) {
			require.NoError(t, b.leader.Fire(t.Context()))
		}
		require.True(t, b.leader.Bound(t.Context()).Before(began))

		testkit.RunSQL(t, b.conn, `commit`)
		require.Equal(t, []string{"copy"}, b.fired(t))
	})

	t.Run("of one that writes after the bound has passed it", func(t *testing.T) {
		testkit.RunSQL(t, b.conn, `begin`)
		b.passBound(t, time.Now().Add(2*time.Second))
		testkit.RunSQL(t, b.conn, copyTimers, 1, -time.Hour)
		testkit.RunSQL(t, b.conn, `commit`)

		b.passBound(t, time.Now())
		require.Equal(t, []string{"copy"}, b.fired(t))
	})
}
