package flow

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestAFlowDoesNotOutliveItsLog(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	m, err := schema.OpenMigration(t.Context(), database.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer m.Close(context.WithoutCancel(t.Context()))
	_, err = m.Up(t.Context(), schema.BuildNeeds-1)
	require.NoError(t, err)
	backup := testkit.BackUp(t, database)

	migrateAndOpen := func() *fixture {
		_, err := m.Up(t.Context(), 0)
		require.NoError(t, err)
		f := openFixture(t, database.URL, nil)
		f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
			Tenant: tenant, Queue: "a", Group: "tasks", Delivery: new(broker.PerKey), SubscriptionMode: "all",
		}))
		return f
	}
	f := migrateAndOpen()
	f.submit(planOf("a 1", "a 2"))

	// The dump has no table of flows, so the restore leaves it.
	backup.RestoreWithErrors("")
	require.Equal(t, 1, f.count("flow"))

	f = migrateAndOpen()
	_, err = f.Status(t.Context(), tenant, "f", job.Wait{})
	require.ErrorIs(t, err, ErrNotFound)

	f.submit(planOf("a 3"))
	f.pop("a", "3")
}
