package schema_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/pg/local"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func newEmpty(t *testing.T) *migrating {
	t.Helper()
	m := &migrating{T: t, db: pgtest.New(t, pgtest.Empty()), options: schema.Options{Build: "9.0.0", Steps: futureSteps(t)}}
	m.m = m.open()
	return m
}

// createHistoryOnly leaves what release 0.2.0 does if it is killed before its first migration.
func createHistoryOnly(t *testing.T, db *pgtest.Database) {
	t.Helper()
	history, err := os.ReadFile("sql/create_trail.sql")
	require.NoError(t, err)
	execute(t, open(t, db.URL), "create schema waggle;"+string(history))
}

func (m *migrating) start() {
	m.Helper()
	_, err := schema.Apply(m.Context(), m.db.URL, m.options)
	require.NoError(m, err)
}

func (m *migrating) up(target int) {
	m.Helper()
	_, err := m.m.Up(m.Context(), target)
	require.NoError(m, err)
}

func (m *migrating) script() string {
	m.Helper()
	script, err := m.m.Script(m.Context(), 0)
	require.NoError(m, err)
	return script
}

func (m *migrating) psql(script string) (string, error) {
	m.Helper()
	bin, _, err := local.FindPrograms(m.Context())
	require.NoError(m, err)
	command := exec.CommandContext(m.Context(), filepath.Join(bin, "psql"), "--no-psqlrc", "--quiet", m.db.URL)
	command.Stdin = strings.NewReader(script)
	output, err := command.CombinedOutput()
	return string(output), err
}

func (m *migrating) requireVersion(current, floor int) {
	m.Helper()
	require.Equal(m, schema.DatabaseStatus{Current: current, Floor: floor, RecordFloor: 1, RecordFormat: 1}, m.status().Database)
}

func TestOnlyAnEmptyDatabaseIsFinalizedAutomatically(t *testing.T) {
	t.Parallel()
	methods := map[string]func(*migrating){
		"start": (*migrating).start,
		"up":    func(m *migrating) { m.up(0) },
		"script run twice": func(m *migrating) {
			output, err := m.psql(strings.Repeat(m.script(), 2))
			require.NoError(m, err, output)
		},
	}
	for state, test := range map[string]struct {
		prepare        func(*migrating)
		current, floor int
	}{
		"empty":         {func(*migrating) {}, last + 4, last + 4},
		"empty schema":  {func(m *migrating) { execute(m.T, open(m.T, m.db.URL), "create schema waggle") }, last + 4, last + 4},
		"empty history": {func(m *migrating) { createHistoryOnly(m.T, m.db) }, schema.BuildStarts, schema.BuildNeeds},
		"first release": {func(m *migrating) { m.up(schema.Releases[0].Knows) }, schema.BuildStarts, schema.BuildNeeds},
	} {
		for method, migrate := range methods {
			t.Run(state+"/"+method, func(t *testing.T) {
				t.Parallel()
				m := newEmpty(t)
				test.prepare(m)
				migrate(m)
				m.requireVersion(test.current, test.floor)
				differences, err := schema.CheckShape(t.Context(), open(t, m.db.URL))
				require.NoError(t, err)
				require.Empty(t, differences)
			})
		}
	}
}

func TestCreationScriptRefusesASchemaThatAppearedLater(t *testing.T) {
	t.Parallel()
	m := newEmpty(t)
	script, old := m.script(), schema.Releases[0].Knows
	m.up(old)
	output, err := m.psql(script)
	require.Error(t, err)
	require.Contains(t, output, "run `waggle migrate up --print` again")
	m.requireVersion(old, 1)
}

func TestInterruptedCreationLeavesTheDatabaseEmpty(t *testing.T) {
	t.Parallel()
	m := newEmpty(t)
	_, err := schema.Apply(t.Context(), m.db.URL, schema.Options{Steps: extendedBy(t, "select pg_terminate_backend(pg_backend_pid())")})
	require.ErrorContains(t, err, "57P01")
	require.False(t, m.exists("schema_step"))

	truncated, _, found := strings.Cut(m.script(), "create table if not exists waggle.third")
	require.True(t, found)
	_, err = m.psql(truncated)
	require.Error(t, err)
	require.False(t, m.exists("schema_step"))

	m.start()
	m.requireVersion(last+4, last+4)
}

func TestConcurrentCreationRunsOnce(t *testing.T) {
	t.Parallel()
	m := newEmpty(t)
	var results [6]schema.Result
	var errs [len(results)]error
	var starts sync.WaitGroup
	for i := range results {
		starts.Go(func() { results[i], errs[i] = schema.Apply(t.Context(), m.db.URL, m.options) })
	}
	starts.Wait()
	applied := 0
	for i, result := range results {
		require.NoError(t, errs[i])
		require.Equal(t, last+4, result.After)
		applied += len(result.Applied)
	}
	require.Equal(t, last+4, applied)
	m.requireVersion(last+4, last+4)
}

func TestCreationYieldsToAnOlderBuildThatHoldsTheLock(t *testing.T) {
	t.Parallel()
	m := newEmpty(t)
	old := open(t, m.db.URL)
	execute(t, old, "select pg_advisory_lock($1, $2)", schema.Product, schema.LockKey())
	done := make(chan error, 1)
	go func() {
		_, err := schema.Apply(t.Context(), m.db.URL, m.options)
		done <- err
	}()
	require.Eventually(t, func() bool {
		return one[bool](t, old, `select exists (select from pg_stat_activity
			where datname = current_database() and pid <> pg_backend_pid() and query like '%pg_try_advisory_lock%')`)
	}, time.Minute, 10*time.Millisecond)
	createHistoryOnly(t, m.db)
	require.NoError(t, old.Close(context.Background()))
	require.NoError(t, <-done)
	m.requireVersion(schema.BuildStarts, schema.BuildNeeds)
}
