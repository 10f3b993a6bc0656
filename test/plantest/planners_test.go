package plantest

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/usertable"
	"waggle/pg"
)

// The names of the planners.
const (
	indexed = "indexed" // the pools for flushes, bundles and probes
	general = "general" // the general pool
	job     = "job"     // a leader job's transaction
	survey  = "survey"  // a leader job's read of many rows
	tiering = "tiering" // a transaction of tiering
	single  = "single"  // a connection outside the pools, as for doctor, migrations and an application's tables
	relay   = "relay"   // a read of an application's outbox
)

// The statements that change a transaction's planner.
const (
	jobSettings     = "pg/sql/cluster/leader_job_settings.sql"
	tieringSettings = "feature/tiering/store/settings.sql"
	relaySettings   = outboxStore + "own_planner.sql"
)

// planner is the planner settings of a pool or a transaction.
type planner struct {
	name string
	// settings is a JSON object.
	settings string
	// statistics are those that its plans must be good with.
	statistics []string
}

const (
	readSettings = `select json_object_agg(name, setting)::text from pg_settings
		where category like 'Query Tuning%' or name = 'max_parallel_workers_per_gather'`

	applySettings = `select set_config(key, value, false) from json_each_text($1::text::json)`
)

// readPlanners asks the product's own connections for their settings.
func readPlanners(t *testing.T, tree fs.FS, url string) []planner {
	t.Helper()
	ctx := t.Context()
	db, err := pg.Open(ctx, pg.Config{URL: url, Passive: true})
	require.NoError(t, err)
	defer db.Close()

	pooled, err := db.Pool().Acquire(ctx)
	require.NoError(t, err)
	defer pooled.Release()

	conn, err := pg.Connect(ctx, url, "plantest")
	require.NoError(t, err)
	defer func() { _ = conn.Close(ctx) }()

	probes, err := pg.ReadIndexed(ctx, db, pgx.RowTo[string], readSettings)
	require.NoError(t, err)

	usual := []string{neverAnalyzed, drained, full, bloated}
	return []planner{
		{indexed, probes[0], []string{neverAnalyzed, drained, vacuumedEmpty, full, bloated}},
		{general, settingsAfter(t, pooled.Conn(), "select"), usual},
		{job, settingsAfter(t, pooled.Conn(), readFile(t, tree, jobSettings), "0", false), usual},
		{survey, settingsAfter(t, pooled.Conn(), readFile(t, tree, jobSettings), "0", true), usual},
		{tiering, settingsAfter(t, pooled.Conn(), readFile(t, tree, tieringSettings)), usual},
		// These keep no plans, so they may read a table while it is small.
		{single, settingsAfter(t, conn, "select"), []string{full}},
		{relay, settingsAfter(t, conn, readFile(t, tree, relaySettings)), []string{full}},
	}
}

// settingsAfter returns the settings of a transaction that begins with a statement.
func settingsAfter(t *testing.T, conn *pgx.Conn, first string, args ...any) string {
	t.Helper()
	exec(t, conn, "begin")
	defer exec(t, conn, "rollback")

	exec(t, conn, first, args...)
	return query(t, conn, pgx.RowTo[string], readSettings)[0]
}

func (p planner) apply(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	exec(t, conn, applySettings, p.settings)
	exec(t, conn, "set plan_cache_mode = force_generic_plan")
}

// runs reports whether a form of a statement may run under the planner.
func (p planner) runs(s statement, form string) bool {
	switch {
	case !strings.Contains(form, applicationPrefix):
		return slices.Contains(s.planners, p.name)
	case s.mentions("waggle.outbox"):
		return p.name == relay
	default:
		return p.name == single
	}
}

// tolerates lets a statement outside the busiest pools read all of a lasting table that has three rows. Their old
// versions make a lookup by key nearly as slow.
func (p planner) tolerates(f finding, known statistics) bool {
	return p.name != indexed && known.name == bloated && slices.Contains(lastingTables, f.table) && !f.sorts()
}

// applicationPrefix begins the names of the tables that stand for an application's outbox and inbox.
const applicationPrefix = "application_"

func createApplicationTables(t *testing.T, conn *pgx.Conn) {
	t.Helper()
	for _, kind := range []usertable.Kind{usertable.Outbox, usertable.Inbox} {
		table, err := usertable.New(kind, "public."+applicationPrefix+string(kind), nil)
		require.NoError(t, err)
		exec(t, conn, table.DDL())
	}
}
