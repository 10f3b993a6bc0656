package taskregistry

import (
	"context"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func TestMain(m *testing.M) { testkit.Main(m) }

type limits = map[string]taskinfo.Limits

var (
	tenant = broker.DefaultTenant
	two    = taskinfo.Limits{{Concurrency: 2}}
	slow   = taskinfo.Limits{{Rate: 0.5, By: "customer"}}
)

type fixture struct {
	*Service
	*featuretest.Plane
	t *testing.T
}

// newFixture has the app shop.
func newFixture(t *testing.T) *fixture {
	t.Parallel()
	plane := featuretest.New(t)
	f := &fixture{Service: New(plane.Env), Plane: plane, t: t}
	f.declare(tenant)
	return f
}

func (f *fixture) declare(owner uuid.UUID) {
	for _, priority := range taskinfo.Priorities {
		f.must(f.env.Broker.ConfigureGroup(f.t.Context(), broker.ConfigureGroupRequest{
			Tenant: owner, Queue: taskinfo.Queue("shop", priority), Group: taskinfo.Group,
			Delivery: new(broker.PerKey), SubscriptionMode: "all",
		}))
	}
}

func first(tasks limits) Registration {
	return Registration{Tenant: tenant, App: "shop", Worker: "w1", Tasks: tasks}
}

func renewal(tasks limits) Registration {
	r := first(tasks)
	r.Renew = true
	return r
}

func (f *fixture) warningsOf(ctx context.Context, r Registration) []string {
	f.t.Helper()
	registered, err := f.Register(ctx, r)
	require.NoError(f.t, err)
	require.True(f.t, registered.Routed)
	return registered.Warnings
}

func (f *fixture) accept(r Registration) {
	f.t.Helper()
	require.Empty(f.t, f.warningsOf(f.t.Context(), r))
}

func (f *fixture) must(_ any, err error) {
	f.t.Helper()
	require.NoError(f.t, err)
}

func (f *fixture) exec(statement string) {
	f.t.Helper()
	f.must(f.env.DB.Pool().Exec(f.t.Context(), statement))
}

func (f *fixture) number(query string) int {
	f.t.Helper()
	value, err := pg.ReadValue[int](f.t.Context(), f.env.DB, query)
	require.NoError(f.t, err)
	return value
}

func (f *fixture) count(rows string) int { return f.number("select count(*) from waggle." + rows) }

// generations is the sum over all groups.
func (f *fixture) generations() int {
	return f.number("select sum(generation)::int from waggle.consumer_group")
}

// names returns the names of the selected tasks in shop.normal.
func (f *fixture) names(condition string) []string {
	f.t.Helper()
	names, err := pg.Read(f.t.Context(), f.env.DB, pgx.RowTo[string], `select name from waggle.task
		where queue_id in (select id from waggle.queue where name = 'shop.normal') and `+condition+` order by 1`)
	require.NoError(f.t, err)
	return names
}
