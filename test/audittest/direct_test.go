package audittest

import (
	"context"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/engine"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func (f *fixture) testCommands(t *testing.T) {
	key := testkit.APIKey(t, f.database, "create", "team", "--grant", "manage:*")
	f.expect(t, "database", "api-key.create /team [^;]*")
	_, err := f.clientOf(t, key).Audit(t.Context(), client.AuditQuery{})
	require.ErrorIs(t, err, client.ErrForbidden)

	database := []string{"WAGGLE_DATABASE_URL=" + f.database}
	run(t, database, "migrate", "finalize", "--record-format", "2", "--dry-run")
	f.expect(t, "database", "")
	run(t, database, "migrate", "finalize", "--record-format", "2")
	f.expect(t, "database", "schema.record-format / recordFormat: 1 -> 2")
	run(t, database, "migrate", "queue", "up", "jobs")
	f.expect(t, "database", `schema.migrate-queues / .*names: \["jobs"\], queues: 1[^;]*`)
}

func TestAnEngineIsAuditedAcrossAnUpgrade(t *testing.T) {
	t.Parallel()
	ctx, log := t.Context(), testkit.NewLog()
	config := engine.Config{DatabaseURL: pgtest.New(t).URL, Logger: slog.New(slog.NewJSONHandler(log, nil))}
	database := []string{"WAGGLE_DATABASE_URL=" + config.DatabaseURL}
	run(t, database, "migrate", "down", "--target-version", "27")
	_, err := config.Migrate(ctx)
	require.NoError(t, err)
	log.Await(t, `"action":"schema.up"`)

	e, err := engine.Open(ctx, config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	_, err = e.Client().Configure(ctx, client.Configuration{Queue: "early", Options: map[string]any{"retryLimit": 9}})
	require.NoError(t, err)
	require.Contains(t, log.Await(t, `"target":"early"`), `"new":{"leaseTime":300,"retryLimit":9}`)

	_, err = config.Finalize(ctx)
	require.NoError(t, err)
	_, err = e.Client().Configure(ctx, client.Configuration{Queue: "late"})
	require.NoError(t, err)
	require.NoError(t, e.Close(ctx))

	run(t, database, "migrate", "new-identity")
	run(t, database, "migrate", "down", "--target-version", "27")

	var entries []string
	const query = "select array_agg(via || ' ' || action order by recorded_at) from waggle.audit_entry"
	require.NoError(t, testkit.ConnectTo(t, config.DatabaseURL).QueryRow(ctx, query).Scan(&entries))
	require.Equal(t, []string{
		"database schema.down", "database schema.up", "embedded queue.create", "database schema.finalize",
		"embedded queue.create", "database cluster.new-identity", "database schema.down",
	}, entries)
}
