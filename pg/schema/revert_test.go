package schema_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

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

func TestDownNamesWhatItDropsAndKeepsRows(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, `insert into waggle.outbox (topic, payload) values ('q', '1')`)
	execute(t, conn, `insert into waggle.kv values (gen_random_uuid(), 'n', 'k', 'v', 1, null, now())`)

	_, err := m.Down(t.Context(), lastStepOf030)
	require.NoError(t, err)
	result, err := m.Down(t.Context(), 9)
	require.NoError(t, err)
	require.Equal(t, []string{
		"table waggle.source_key",
		"table waggle.schedule",
		"table waggle.timer",
		"column waggle.cursor.isolated_attempts",
		"column waggle.cursor.isolated_generation",
		"column waggle.cursor.isolated_offset",
		"column waggle.cursor.isolated_to",
		"column waggle.dead_letter.pushed_at",
	}, result.Dropped)
	require.Equal(t, []schema.KeptTable{
		{Name: "waggle.outbox", Reason: "it has rows"},
		{Name: "waggle.kv", Reason: "it has rows"},
	}, result.Kept)
	require.Equal(t, 2, one[int](t, conn, `select (select count(*) from waggle.outbox) + count(*) from waggle.kv`))
}

func TestGrantsSurviveDownAndUp(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)
	execute(t, conn, `grant insert on waggle.outbox to public; grant select (key) on waggle.kv to public`)

	result, err := m.Down(t.Context(), 11)
	require.NoError(t, err)
	require.Contains(t, result.Kept, schema.KeptTable{Name: "waggle.outbox", Reason: "it has grants"})

	_, err = m.Up(t.Context(), 0)
	require.NoError(t, err)
	_, err = m.Finalize(t.Context(), 0, false)
	require.NoError(t, err)
	require.True(t, one[bool](t, conn, `select has_table_privilege('public', 'waggle.outbox', 'insert')`))
	require.True(t, one[bool](t, conn, `select has_column_privilege('public', 'waggle.kv', 'key', 'select')`))

	differences, err := m.Check(t.Context())
	require.NoError(t, err)
	require.Empty(t, differences)
}

func TestDownKeepsAnOutboxThatOnlyLooksUnused(t *testing.T) {
	t.Parallel()
	db, m := openFinalized(t)
	conn := open(t, db.URL)

	for _, test := range []struct{ setup, reason string }{
		{`create view app_outbox as select * from waggle.outbox`, "it has dependent views or functions"},
		{
			`drop view app_outbox;
			insert into waggle.outbox (topic, payload) values ('q', '1');
			alter table waggle.outbox enable row level security, force row level security`,
			"it has row-level security",
		},
	} {
		execute(t, conn, test.setup)
		result, err := m.Down(t.Context(), 13)
		require.NoError(t, err)
		require.Equal(t, []schema.KeptTable{{Name: "waggle.outbox", Reason: test.reason}}, result.Kept)
	}
	require.Equal(t, 1, one[int](t, open(t, db.SuperURL), `select count(*) from waggle.outbox`))
}
