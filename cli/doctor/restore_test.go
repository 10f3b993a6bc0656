package doctor

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

const insertFlow = `insert into waggle.flow
	(ref, tenant, bytes, stage, running, continues, id, name, owner, queues, stage_sizes, singles)
	values (gen_random_uuid(), gen_random_uuid(), 0, 0, 1, false, 'album', '', '', '{q}', '{1}', '{f}')`

// dumpedAt returns a database with a flow, and its dump from an earlier schema version.
func dumpedAt(t *testing.T, version int) (url string, _ *testkit.Backup) {
	database := pgtest.New(t, pgtest.Empty())
	m, err := schema.OpenMigration(t.Context(), database.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	defer m.Close(context.WithoutCancel(t.Context()))

	_, err = m.Up(t.Context(), version)
	require.NoError(t, err)
	backup := testkit.BackUp(t, database)

	_, err = m.Up(t.Context(), 0)
	require.NoError(t, err)
	execute(t, database.URL, insertFlow)
	return database.URL, backup
}

func TestWhatARestoreHasLeftIsFound(t *testing.T) {
	t.Parallel()
	url, backup := dumpedAt(t, migration.Objects)
	report := examine(t, Config{DirectURL: url})
	for _, name := range []string{"restore-leftovers", "restore-mixed", "restore-incomplete", "flow-outlived-log"} {
		require.False(t, report.Has(name), name)
	}

	backup.RestoreWithErrors("")
	require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: url}), "restore-leftovers").Text, "flow")

	// Release 0.6.0 migrates without emptying the table.
	execute(t, url, "alter table waggle.consumer_group add flows boolean not null default false")
	_, err := schema.Apply(t.Context(), url, schema.Options{Build: "test"})
	require.NoError(t, err)
	require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: url}), "flow-outlived-log").Text, "album")

	backup.RestoreWithErrors("--exit-on-error")
	requireFinding(t, examine(t, Config{DirectURL: url}), "restore-incomplete")
}

func TestATableThatARestoreCouldNotReplaceIsFound(t *testing.T) {
	t.Parallel()
	url, backup := dumpedAt(t, schema.BuildKnows)
	execute(t, url, "create schema reports; create view reports.flows as select id from waggle.flow")

	backup.RestoreWithErrors("")
	require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: url}), "restore-mixed").Text, "flow")
}
