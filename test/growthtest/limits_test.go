package growthtest_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

// limitStatements are those that shared limits add to rounds and requests.
var limitStatements = []string{
	"lock_app", "read_siblings", "read_usage", "read_new_overrides", "find_overrides", "insert_usage",
	"read_override", "write_override", "delete_override", "count_override",
}

// limitedApp has a task with a shared limit that always has room.
type limitedApp struct{ stepApp }

func newLimitedApp(t *testing.T) limitedApp {
	a := limitedApp{newStepApp(t)}
	limit := client.TaskLimit{Name: "api", Concurrency: 1000, Rate: 100_000, By: "customer"}
	_, err := a.c.RegisterTasks(t.Context(), client.TaskRegistration{
		App: "app", Worker: "w", Tasks: []client.RegisteredTask{{Name: "t", Limits: []client.TaskLimit{limit}}},
	})
	require.NoError(t, err)
	return a
}

// run takes one job of a new customer through each priority.
func (a limitedApp) run() {
	for _, queue := range []string{"app.high", "app.normal", "app.low"} {
		payload := fmt.Appendf(nil, `{"customer":%q}`, uuid.NewString())
		item := client.Item{Queue: queue, Headers: map[string]string{"waggle-task": "t"}, Payload: payload}
		_, err := a.c.Push(a.t.Context(), []client.Item{item})
		require.NoError(a.t, err)
		a.complete(a.lease(queue, 1))
	}
}

// override sets, holds and resets a new customer, with jobs in between.
func (a limitedApp) override() {
	ctx := a.t.Context()
	customer, _ := json.Marshal(uuid.NewString())
	limit := client.LimitRef{App: "app", Name: "api", Value: customer}

	require.NoError(a.t, a.c.SetLimit(ctx, limit, client.LimitOverride{Rate: 8}))
	a.run()
	_, err := a.c.HoldLimit(ctx, limit, time.Hour)
	require.NoError(a.t, err)
	a.run()
	_, err = a.c.ResetLimit(ctx, limit)
	require.NoError(a.t, err)
}

// costOfLimits is that of one call of each statement.
func (a limitedApp) costOfLimits() cost {
	use := func() {
		for range 10 {
			a.override()
		}
	}
	use()

	measured := perCall(a.measure(a.t, use))
	for _, name := range limitStatements {
		require.Contains(a.t, measured, name)
	}
	return withoutPeriodic(measured)
}

// addOverrides gives the app the overrides $1 to $2, and every tenth of them a hold. Another app gets a balance for
// each of those.
const addOverrides = `
	with app as (
		update waggle.limit_app set version = version + $2::int, overrides = $2::int, has_values = true
		returning id, version),
	balances as (
		insert into waggle.limit_log (app_id, taken_at, full_at, balances, waiters)
		select app.id + 1, now(), now() + interval '1 day', '', '' from app, generate_series($1::int, $2::int, 10))
	insert into waggle.limit_override (app_id, name, value_hash, value, version, concurrency, rate, held_at, held_until)
	select app.id, 'api', n * 9e12::bigint, '', app.version - $2::int + n, 0, 5,
		case when n % 10 = 0 then now() end, case when n % 10 = 0 then now() + interval '1 day' end
	from app, generate_series($1::int, $2::int) n`

func TestAMillionOverridesCostNothing(t *testing.T) {
	t.Parallel()
	a := newLimitedApp(t)
	list := func() {
		_, err := a.c.Admin().Limits(t.Context(), client.LimitQuery{App: "app"})
		require.NoError(t, err)
	}
	measureWith := func(first, last int) (rounds, listing cost) {
		a.exec(t, addOverrides, first, last)
		a.exec(t, "vacuum analyze waggle.limit_override, waggle.limit_log")
		return a.costOfLimits(), withoutPeriodic(perCall(a.measure(t, list)))
	}

	fewRounds, fewListing := measureWith(1, 2000)
	manyRounds, manyListing := measureWith(2001, 1_000_000)
	requireEachWithin(t, 2, fewRounds, manyRounds)
	requireEachWithin(t, 2, fewListing, manyListing)
}

func TestLimitsUnderASnapshot(t *testing.T) {
	t.Parallel()
	a := newLimitedApp(t)
	baseline := a.costOfLimits()

	a.holdSnapshot(t)
	for range 500 {
		a.override()
	}
	a.exec(t, "vacuum analyze waggle.limit_app, waggle.limit_override, waggle.limit_log") // as autovacuum would
	requireEachWithin(t, 3, baseline, cheaperOf(a.costOfLimits(), a.costOfLimits()))
}
