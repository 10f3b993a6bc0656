package cron

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/cron/store"
	"waggle/feature/timer"
	"waggle/internal/domain/switches"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

// fixture is a service that ticks only when a test says so. Each tenant may have two schedules.
type fixture struct {
	*Service
	t        *testing.T
	database *pgtest.Database
}

func newFixture(t *testing.T) fixture {
	database := pgtest.New(t, pgtest.Finalized())
	env := featuretest.Open(t, database.URL, nil).Env
	return fixture{New(env, timer.New(env, 100), nil, 2), t, database}
}

// rare defines a schedule that does not become due during a test.
func rare(name string) Definition {
	message := broker.PushItem{Queue: "q", Partition: "p", Payload: []byte("1")}
	return Definition{Name: name, Cron: "@every 1000h", Timezone: "UTC", CatchUp: "last", Message: message}
}

func (f fixture) put(tenant uuid.UUID, d Definition) *Schedule {
	f.t.Helper()
	schedule, err := f.Put(f.t.Context(), tenant, "", d)
	require.NoError(f.t, err)
	return schedule
}

// tick runs one step and returns the number of timers that exist afterwards.
func (f fixture) tick() int {
	f.t.Helper()
	_, err := f.step(f.t.Context(), &poller{})
	require.NoError(f.t, err)

	timers, err := pg.ReadValue[int](f.t.Context(), f.env.DB, `select count(*) from waggle.timer`)
	require.NoError(f.t, err)
	return timers
}

func TestTenantsAreIsolated(t *testing.T) {
	t.Parallel()
	f, own, other := newFixture(t), uuid.New(), uuid.New()
	f.put(other, rare("s"))

	_, _, err := f.Get(t.Context(), own, "s")
	require.ErrorIs(t, err, errNotFound)
	listed, _, err := f.List(t.Context(), own, "", 10)
	require.NoError(t, err)
	require.Empty(t, listed)
	count, err := store.Count(t.Context(), f.env.DB, own)
	require.NoError(t, err)
	require.Zero(t, count)

	paused := rare("s")
	paused.Paused = true
	f.put(own, paused)
	_, err = f.Delete(t.Context(), own, "s")
	require.NoError(t, err)

	untouched, _, err := f.Get(t.Context(), other, "s")
	require.NoError(t, err)
	require.NotNil(t, untouched.NextAt)
}

func TestEachTickBecomesOneTimer(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	f.put(own, rare("due"))
	f.put(own, rare("later"))
	f.database.Administer(t, `update waggle.schedule set next_at = next_at - interval '1000 hours' where name = 'due'`)
	f.put(own, rare("due")) // keeps the tick, because the timing is the same

	require.NoError(t, f.env.Switches.Change(t.Context(), switches.TimerFiringDisabled, 0))
	require.Zero(t, f.tick(), "firing is switched off")
	require.NoError(t, f.env.Switches.Change(t.Context(), 0, switches.TimerFiringDisabled))

	holder, err := pg.Connect(t.Context(), f.database.URL, "test")
	require.NoError(t, err)
	defer func() { _ = holder.Close(t.Context()) }()
	_, err = holder.Exec(t.Context(), `begin; select from waggle.schedule where name = 'due' for update`)
	require.NoError(t, err)
	require.Zero(t, f.tick(), "another leader has locked the schedule")
	_, err = holder.Exec(t.Context(), `rollback`)
	require.NoError(t, err)

	require.Equal(t, 1, f.tick())
	f.database.Administer(t, `delete from waggle.timer`)
	require.Zero(t, f.tick(), "the schedule has advanced")

	f.database.Administer(t, `update waggle.schedule set last_at = next_at, next_at = null where name = 'due'`)
	resumed := f.put(own, rare("due"))
	require.True(t, resumed.NextAt.After(*resumed.LastAt), "a clock that went back repeats no tick")
}

func TestLimits(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	f.put(own, rare("a"))
	f.put(own, rare("b"))

	_, err := f.Put(t.Context(), own, "", rare("c"))
	require.ErrorIs(t, err, errQuota)
	f.put(own, rare("a"))

	changed := rare("a")
	changed.Message.Payload = make([]byte, maxPayloadBytes+1)
	_, err = f.Put(t.Context(), own, "", changed)
	require.ErrorContains(t, err, "payload exceeds")

	require.NoError(t, f.env.Switches.Change(t.Context(), switches.TimerSchedulingDisabled, 0))
	changed = rare("a")
	_, err = f.Put(t.Context(), own, "", changed)
	require.ErrorIs(t, err, timer.ErrDisabled)
	changed.Paused = true
	require.Nil(t, f.put(own, changed).NextAt)
}
