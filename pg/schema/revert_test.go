package schema_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func openFinalized(t *testing.T) (*pgtest.Database, *schema.Migration) {
	db := pgtest.New(t, pgtest.Finalized())
	m, err := schema.OpenMigration(t.Context(), db.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	t.Cleanup(func() { m.Close(context.Background()) })
	return db, m
}

func TestDownNamesWhatItDrops(t *testing.T) {
	t.Parallel()
	_, m := openFinalized(t)

	result, err := m.Down(t.Context(), migration.Steps-1)
	require.NoError(t, err)
	require.Subset(t, result.Dropped, []string{"table waggle.signal", "column waggle.replay.job"})
	require.NotContains(t, result.Dropped, "table waggle.replayed_job")
	require.Empty(t, result.Kept)
}

func TestGrantsSurviveDownAndUp(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, `grant insert on waggle.replayed_job to public;
		grant select (queue_id) on waggle.task_metric to public`)

	result, err := m.Down(t.Context(), schema.BuildNeeds)
	require.NoError(t, err)
	require.Contains(t, result.Kept, schema.KeptTable{Name: "waggle.replayed_job", Reason: "it has grants"})

	_, err = m.Up(t.Context(), 0)
	require.NoError(t, err)
	_, err = m.Finalize(t.Context(), 0, false)
	require.NoError(t, err)
	require.True(t, one[bool](t, conn, `select has_table_privilege('public', 'waggle.replayed_job', 'insert')`))
	require.True(t, one[bool](t, conn,
		`select has_column_privilege('public', 'waggle.task_metric', 'queue_id', 'select')`))

	differences, err := m.Check(t.Context())
	require.NoError(t, err)
	require.Empty(t, differences)
}

func TestDownKeepsATableThatOnlyLooksUnused(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)

	for _, test := range []struct{ setup, reason string }{
		{`create view copies as select * from waggle.replayed_job`, "it has dependent views or functions"},
		{`drop view copies; alter table waggle.replayed_job enable row level security`, "it has row-level security"},
	} {
		execute(t, conn, test.setup)
		result, err := m.Down(t.Context(), migration.ReplayedJobs-1)
		require.NoError(t, err)
		require.Equal(t, []schema.KeptTable{{Name: "waggle.replayed_job", Reason: test.reason}}, result.Kept)
	}
}

func TestDownRefusesAPausedTaskBeforeItChangesAnything(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, addApp+`insert into waggle.task (queue_id, name, paused) values (1, 'resize', true)`)

	_, err := m.Down(t.Context(), migration.TaskRouting-1)
	require.ErrorAs(t, err, new(*schema.RefusedError))
	require.ErrorContains(t, err, `nothing was changed, because this is in use`)
	require.ErrorContains(t, err, `task "shop.resize"`)
	require.Equal(t, schema.BuildKnows, one[int](t, conn, "select max(version) from waggle.schema_step"))
}

func TestDownStopsAtAPauseThatArrivesAfterItsCheck(t *testing.T) {
	t.Parallel()
	steps := schema.Steps()
	routing := &steps[migration.TaskRouting-1]
	pause := schema.Statement{Text: "insert into waggle.task (queue_id, name, paused) values (1, 'resize', true)"}
	routing.Down = append([]schema.Statement{pause}, routing.Down...)
	m := &migrating{T: t, db: pgtest.New(t, pgtest.Finalized()), options: schema.Options{Build: "test", Steps: steps}}
	m.m = m.open()
	conn := open(t, m.db.URL)
	execute(t, conn, addApp)
	floor := m.status().Database.Floor

	_, err := m.m.Down(t.Context(), migration.TaskRouting-1)
	require.ErrorAs(t, err, new(*schema.RefusedError))
	require.ErrorContains(t, err, "run `waggle migrate up` first: task 'resize' of queue 'shop.normal'")
	require.Equal(t, floor, m.status().Database.Floor, "earlier builds stay locked out")
	require.True(t, one[bool](t, conn, "select paused from waggle.task"))

	m.up(0)
	m.requireVersion(schema.BuildKnows, floor)
	require.Equal(t, 1, one[int](t, conn, "select count(*) from waggle.task where paused"))
}
