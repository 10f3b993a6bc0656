package flow

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/job"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestAFlowDoesNotOutliveItsLog(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Empty())
	m, err := schema.OpenMigration(t.Context(), database.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer m.Close(context.WithoutCancel(t.Context()))
	_, err = m.Up(t.Context(), migration.Tasks-1)
	require.NoError(t, err)

	f := openFixture(t, database.URL, nil)
	f.must(f.env.Broker.ConfigureGroup(t.Context(), broker.ConfigureGroupRequest{
		Tenant: tenant, Queue: "a", Group: "tasks", Delivery: new(broker.PerKey), SubscriptionMode: "all",
	}))
	backup := testkit.BackUp(t, database)
	f.must(m.Up(t.Context(), 0))
	f.submit(planOf("a 1", "a 2"))

	// The broker keeps running, and no heartbeat tells it of the older schema.
	backup.RestoreWithErrors("")
	_, err = f.Status(t.Context(), tenant, "f", job.Wait{})
	require.ErrorIs(t, err, pg.ErrNotFinalized)
	require.Equal(t, 1, f.count("flow"))

	f.must(m.Up(t.Context(), 0))
	_, err = f.Status(t.Context(), tenant, "f", job.Wait{})
	require.ErrorIs(t, err, ErrNotFound)

	f.submit(planOf("a 3"))
	f.pop("a", "3")
	require.ErrorContains(t, f.AdmitRelease(t, "0.5.0"), schema.CodeDatabaseNewer)
}
