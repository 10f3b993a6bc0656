package schema_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// upgraded is a database that was dumped at one schema version, and has the latest now.
type upgraded struct {
	*testkit.Backup
	t     *testing.T
	url   string
	conn  *pgx.Conn
	m     *schema.Migration
	shape schema.Shape
}

func newUpgraded(t *testing.T, version int) *upgraded {
	db := pgtest.New(t, pgtest.Empty())
	m, err := schema.OpenMigration(t.Context(), db.URL, schema.Options{Build: "test"})
	require.NoError(t, err)
	t.Cleanup(func() { m.Close(context.Background()) })
	_, err = m.Up(t.Context(), version)
	require.NoError(t, err)

	u := &upgraded{Backup: testkit.BackUp(t, db), t: t, url: db.URL, conn: open(t, db.URL), m: m}
	u.shape = shapeOf(t, u.conn)
	u.finalize()
	return u
}

func (u *upgraded) finalize() {
	_, err := u.m.Finalize(u.t.Context(), 0, false)
	require.NoError(u.t, err)
}

// fill adds a row of arbitrary values to an empty table.
func (u *upgraded) fill(table string) {
	const statement = `select format('insert into waggle.%I (%s) values (%s)', $1::text,
			string_agg(quote_ident(attname), ', '),
			string_agg(case
				when t.typcategory in ('A', 'R') or t.typname = 'jsonb' then '''{}'''
				when t.typcategory = 'D' then 'now()'
				when t.typname = 'uuid' then 'gen_random_uuid()'
				else '''1''' end, ', '))
		from pg_attribute a join pg_type t on t.oid = a.atttypid
		where attrelid = to_regclass('waggle.' || $1) and attnum > 0 and attnotnull and not atthasdef
			and attidentity = ''`
	if u.rows(table) == 0 {
		execute(u.t, u.conn, one[string](u.t, u.conn, statement, table))
	}
}

func (u *upgraded) rows(table string) int {
	return one[int](u.t, u.conn, "select count(*) from waggle."+table)
}

func (u *upgraded) requireRefused(text string) {
	u.t.Helper()
	_, err := schema.Apply(u.t.Context(), u.url, schema.Options{Build: "test"})
	require.ErrorContains(u.t, err, schema.CodeHalfApplied)
	require.ErrorContains(u.t, err, text)
}

func (u *upgraded) requireRestored() {
	u.t.Helper()
	output, err := u.Restore()
	require.NoError(u.t, err, output)
	require.Equal(u.t, u.shape, shapeOf(u.t, u.conn))
}

// pools connects as a broker does.
func (u *upgraded) pools() *pg.DB {
	knows := pg.Knows{System: schema.BuildKnows, Record: schema.RecordKnows}
	db, err := pg.Open(u.t.Context(), pg.Config{URL: u.url, MaxConns: 4, Knows: knows})
	require.NoError(u.t, err)
	u.t.Cleanup(db.Close)
	return db
}

func TestTheDocumentedRestoreTakesADumpOfEveryRelease(t *testing.T) {
	t.Parallel()
	for _, release := range schema.Releases {
		t.Run(release.Version, func(t *testing.T) {
			t.Parallel()
			u := newUpgraded(t, release.Knows)
			execute(t, u.conn, "create table waggle.of_a_later_release (id bigint generated always as identity)")

			u.requireRestored()
			u.finalize()
			_, err := u.m.Check(t.Context())
			require.NoError(t, err)
		})
	}
}

func TestTheDocumentedRestoreDropsNothingOfOtherSchemas(t *testing.T) {
	t.Parallel()
	u := newUpgraded(t, migration.Objects)
	u.fill("flow")
	execute(t, u.conn, "create schema reports; create view reports.flows as select id from waggle.flow")

	output, err := u.Restore()
	require.Error(t, err)
	require.Contains(t, output, "reports.flows")
	require.Equal(t, 1, one[int](t, u.conn, "select count(*) from reports.flows"))
}

// independentTables name nothing of the log. A table of a new migration must either join them, or be emptied.
var independentTables = []string{
	"kv", "timer", "schedule", "outbox", "source_key", "kafka_epoch", "api_key", "api_key_version", "audit_entry",
}

func TestMigrationsEmptyTheTablesThatARestoreHasLeft(t *testing.T) {
	t.Parallel()
	for _, version := range []int{9, migration.Archive, migration.Objects} {
		u := newUpgraded(t, version)
		later := slices.DeleteFunc(schema.TableNames(), func(table string) bool { return u.shape[table] != nil })
		for _, table := range later {
			u.fill(table)
		}
		execute(t, u.conn, "update waggle.object_state set location = 'stale'")

		u.RestoreWithErrors("")
		u.finalize()

		for _, table := range later {
			isRecreated := table == "object_state" || table == "compaction_state"
			if isRecreated || slices.Contains(independentTables, table) {
				require.Equal(t, 1, u.rows(table), table)
			} else {
				require.Zero(t, u.rows(table), "%s, after a dump of version %d", table, version)
			}
		}
		require.Zero(t, u.rows("object_state where location = 'stale'"))
	}
}

func TestAPrintedMigrationEmptiesLeftoverTablesOnlyOnce(t *testing.T) {
	t.Parallel()
	u := newUpgraded(t, migration.Objects)
	u.fill("flow")
	u.RestoreWithErrors("")
	script, err := u.m.Script(t.Context(), 0)
	require.NoError(t, err)
	script = strings.Replace(script, `\set ON_ERROR_STOP on`, "", 1)

	execute(t, u.conn, script)
	require.Zero(t, u.rows("flow"))

	u.fill("flow")
	execute(t, u.conn, script)
	require.Equal(t, 1, u.rows("flow"))
}

func TestARepeatedMigrationKeepsTheRowsOfItsOwnLog(t *testing.T) {
	t.Parallel()
	u := newUpgraded(t, migration.Objects)
	u.fill("flow")
	execute(t, u.conn, "delete from waggle.schema_step where version >= $1", migration.JobEndings)

	u.finalize()
	require.Equal(t, 1, u.rows("flow"))
}

func TestARestoreThatHasStoppedIsRefusedAndCanBeRepeated(t *testing.T) {
	t.Parallel()
	u := newUpgraded(t, migration.Objects)

	u.RestoreWithErrors("--exit-on-error")
	u.requireRefused("no schema_step")
	u.requireRestored()

	u.finalize()
	u.RestoreWithErrors("--section=pre-data --section=data")
	u.requireRefused("no primary key")
	u.requireRestored()
}

func TestABrokerRefusesATableThatARestoreCouldNotReplace(t *testing.T) {
	t.Parallel()
	u := newUpgraded(t, schema.BuildKnows)
	running := u.pools()
	require.NoError(t, running.Pool().Ping(t.Context()))
	u.fill("flow_job")
	execute(t, u.conn, "create schema reports; create view reports.jobs as select task from waggle.flow_job")

	u.RestoreWithErrors("")
	running.Pool().Reset()
	require.ErrorContains(t, running.Pool().Ping(t.Context()), "flow_job")
	require.ErrorContains(t, u.pools().Pool().Ping(t.Context()), "flow_job")

	execute(t, u.conn, "drop view reports.jobs")
	u.requireRestored()
	u.fill("flow_job")
	require.NoError(t, running.Pool().Ping(t.Context()))
}

func TestABrokerRefusesATableWhoseRowsARestoreHasDoubled(t *testing.T) {
	t.Parallel()
	db, _ := openFinalized(t)
	u := &upgraded{t: t, url: db.URL, conn: open(t, db.URL)}
	running := u.pools()
	require.NoError(t, running.Pool().Ping(t.Context()))
	u.fill("flow_job")
	u.Backup = testkit.BackUp(t, db)
	execute(t, u.conn, "create schema reports; create view reports.jobs as select task from waggle.flow_job")

	u.RestoreWithErrors("")
	require.Equal(t, 2, u.rows("flow_job"))
	running.Pool().Reset()
	require.ErrorContains(t, running.Pool().Ping(t.Context()), "flow_job")
}

func TestABrokerServesAMixtureThatWasInUseBefore(t *testing.T) {
	t.Parallel()
	u := newUpgraded(t, schema.BuildKnows)
	u.fill("flow_job")
	execute(t, u.conn, "create schema reports; create view reports.jobs as select task from waggle.flow_job")
	u.RestoreWithErrors("")
	execute(t, u.conn, `insert into waggle.kafka_epoch
		values (1, now(), jsonb_build_object('table', 'waggle.schema_step'::regclass::oid::bigint))`)

	require.NoError(t, u.pools().Pool().Ping(t.Context()))
}
