package cron

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/feature/timer"
	timerstore "waggle/feature/timer/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

// failTicks stores failed ticks of the year 2001 for a schedule, as release 0.3.0 left them. Their error is the
// number of the tick.
func (f fixture) failTicks(tenant uuid.UUID, name string, from, to int, dead bool) {
	f.t.Helper()
	var ticks []*timer.Timer
	for i := from; i <= to; i++ {
		schedule := &Schedule{Tenant: tenant, Name: name, Queue: "q", Content: []byte("1")}
		ticks = append(ticks, timerOf(schedule, time.Unix(1e9+int64(i), 0)))
	}
	insert := func(tx pg.Tx) error { return timer.Insert(f.t.Context(), tx, ticks) }
	require.NoError(f.t, f.env.DB.Write(f.t.Context(), insert))

	f.database.Administer(f.t, fmt.Sprintf(`update waggle.timer
		set last_error = (extract(epoch from deliver_at) - 1e9)::int::text, due_at = case when not %t then due_at end
		where deliver_at < '2002-01-01' and last_error is null`, dead))
}

func (f fixture) makeDue(tenant uuid.UUID, name string) {
	const format = `update waggle.schedule set next_at = next_at - interval '1000 hours'
		where tenant = '%s' and name = '%s'`
	f.database.Administer(f.t, fmt.Sprintf(format, tenant, name))
}

func (f fixture) get(tenant uuid.UUID, name string) *Schedule {
	f.t.Helper()
	schedule, _, err := f.Get(f.t.Context(), tenant, name)
	require.NoError(f.t, err)
	return schedule
}

func TestFailedTicksDoNotUseUpTheTimerQuota(t *testing.T) {
	t.Parallel()
	f, own, other := newFixture(t), uuid.New(), uuid.New()
	f.put(own, rare("s"))
	f.put(other, rare("s"))
	f.failTicks(own, "s", 1, 100, true)
	f.failTicks(own, "s", 101, 200, false)
	f.failTicks(own, "s:1", 1, 3, true) // there is no such schedule
	f.failTicks(other, "s", 1, 7, true)

	operation := timer.Operation{Key: "a", Delay: time.Hour, Message: rare("s").Message}
	_, err := f.timers.Do(t.Context(), own, "", []timer.Operation{operation})
	require.NoError(t, err)

	count, err := timerstore.CountTenant(t.Context(), f.env.DB, own)
	require.NoError(t, err)
	require.EqualValues(t, 4, count)
	require.EqualValues(t, 200, f.get(own, "s").FailedTicks)
	require.EqualValues(t, 7, f.get(other, "s").FailedTicks)
}

func TestFailedTicksAreBounded(t *testing.T) {
	t.Parallel()
	f, own, other := newFixture(t), uuid.New(), uuid.New()
	all := rare("s:1")
	all.CatchUp = "all"
	f.put(own, rare("s"))
	f.put(own, all)
	f.put(other, rare("s"))
	f.failTicks(own, "s", 1, 5, true)
	f.failTicks(own, "s", 6, 7+maxCatchUp, false)
	f.failTicks(own, "s:1", 1, 9, true)
	f.failTicks(other, "s", 1, 3, true)

	f.makeDue(own, "s")
	f.makeDue(own, "s:1")
	f.tick()
	require.EqualValues(t, 6, testutil.ToFloat64(f.dropped))
	require.EqualValues(t, 1+maxCatchUp, f.get(own, "s").FailedTicks)
	require.Equal(t, fmt.Sprint(7+maxCatchUp), f.get(own, "s").LastError)

	const oldest = `select string_agg(last_error, ' ' order by timer_key)
		from waggle.timer where tenant = $1 and timer_key like 'schedule:s:2001%' and last_error::int < 9`
	kept, err := pg.ReadValue[string](t.Context(), f.env.DB, oldest, own)
	require.NoError(t, err)
	require.Equal(t, "5 8", kept, "the newest of each kind are kept")

	_, err = f.Delete(t.Context(), own, "s")
	require.NoError(t, err)
	require.EqualValues(t, 9, f.get(own, "s:1").FailedTicks)
	require.EqualValues(t, 3, f.get(other, "s").FailedTicks)
	require.Equal(t, 9+3+2, f.tick(), "the two new ticks still fire")
}

func TestTicksThatWaitForAFullQueueAreBounded(t *testing.T) {
	t.Parallel()
	f, full, open := newFixture(t), uuid.New(), uuid.New()
	for tenant, limit := range map[uuid.UUID]int{full: 100, open: 101} {
		options := map[string]any{"maxBytes": limit, "retentionEnabled": true, "retentionSeconds": 60}
		request := broker.ConfigureRequest{Tenant: tenant, Queue: "q", Options: options}
		_, err := f.env.Broker.Configure(t.Context(), request)
		require.NoError(t, err)

		f.put(tenant, rare("s"))
		f.failTicks(tenant, "s", 1, maxCatchUp+4, false)
		f.makeDue(tenant, "s")
	}
	f.database.Administer(t, `update waggle.timer set last_error = null`)
	f.database.Administer(t, `update waggle.queue set options = options || '{"fullAt": 100}'`)

	f.tick()
	const oldest = `select (extract(epoch from min(deliver_at)) - 1e9)::int from waggle.timer where tenant = $1`
	for tenant, want := range map[uuid.UUID]int{full: 6, open: 1} {
		tick, err := pg.ReadValue[int](t.Context(), f.env.DB, oldest, tenant)
		require.NoError(t, err)
		require.Equal(t, want, tick)
	}
	require.EqualValues(t, 5, testutil.ToFloat64(f.dropped))
}

// withKey starts another broker on the same database, with an encryption key.
func (f fixture) withKey() fixture {
	keys, err := seal.ParseKeys("first " + strings.Repeat("11", seal.KeySize))
	require.NoError(f.t, err)
	ring, err := seal.NewKeyring(keys, uuid.Nil)
	require.NoError(f.t, err)

	env := featuretest.Open(f.t, f.database.URL, ring).Env
	return fixture{New(env, timer.New(env, 100), nil, 2), f.t, f.database}
}

// fireUntil runs the broker's timer loop until an SQL condition holds.
func (f fixture) fireUntil(condition string) {
	f.t.Helper()
	ctx, stop := context.WithCancel(f.t.Context())
	var loop sync.WaitGroup
	defer loop.Wait()
	defer stop()

	loop.Go(func() { f.timers.Run(ctx) })
	testkit.AwaitSQL(f.t, testkit.ConnectTo(f.t, f.database.URL), condition)
}

func TestATickWaitsForTheKeyAndStaysEncrypted(t *testing.T) {
	t.Parallel()
	keyless, own := newFixture(t), uuid.New()
	keyed := keyless.withKey()
	secret := rare("s")
	secret.Message.Payload = []byte(`"a secret"`)
	encrypt := broker.ConfigureRequest{Tenant: own, Queue: "q", Options: map[string]any{"encryptionEnabled": true}}
	_, err := keyed.env.Broker.Configure(t.Context(), encrypt)
	require.NoError(t, err)
	keyed.put(own, secret)
	keyed.failTicks(own, "s", 1, 1, true)

	retries := rare("retries")
	retries.Message.Queue = "q.retry.group"
	_, err = keyless.Put(t.Context(), own, "", retries)
	require.ErrorContains(t, err, broker.CodeNoKey)

	_, err = keyed.env.Broker.DeleteQueue(t.Context(), own, "q")
	require.NoError(t, err)
	keyless.makeDue(own, "s")
	keyless.tick()
	keyless.fireUntil(`not exists (select from waggle.timer where last_error is null)`)

	listed, _, err := keyless.List(t.Context(), own, "", 10)
	require.NoError(t, err)
	require.EqualValues(t, 2, listed[0].FailedTicks)
	require.Contains(t, listed[0].LastError, `does not have the encryption key "first"`)
	require.Equal(t, listed[0].LastError, keyed.put(own, secret).LastError)

	keyed.database.Administer(t, `update waggle.timer set due_at = now() where due_at is not null`)
	keyed.fireUntil(`exists (select from waggle.segment)`)
	recovered := keyed.get(own, "s")
	require.EqualValues(t, 1, recovered.FailedTicks)
	require.Empty(t, recovered.LastError)

	const search = `select exists (select from waggle.segment where position('a secret' in body) > 0)`
	inClear, err := pg.ReadValue[bool](t.Context(), keyed.env.DB, search)
	require.NoError(t, err)
	require.False(t, inClear)
}

func TestSchedulesOfAnotherReleaseAreShownCorrectly(t *testing.T) {
	t.Parallel()
	f, own := newFixture(t), uuid.New()
	odd := rare("s")
	odd.Cron = "0 0 */2 * 3"
	next := *f.put(own, odd).NextAt

	f.database.Administer(t, `update waggle.schedule set next_at = next_at - interval '48 hours'`)
	require.WithinDuration(t, next, *f.get(own, "s").NextAt, 0)

	f.database.Administer(t, `update waggle.schedule set next_at = next_at + interval '1 year'`)
	require.False(t, f.put(own, odd).NextAt.After(next.AddDate(0, 1, 0)), "a put computes the next tick again")

	f.database.Administer(t, `update waggle.schedule set timezone = 'Mars/Olympus'`)
	require.Contains(t, f.get(own, "s").LastError, "is unknown")
}
