package node_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// createdAt returns a database with an installation, as an earlier release has left it.
func createdAt(t *testing.T, version int) *pgtest.Database {
	database := pgtest.New(t, pgtest.Empty())
	created := migrate(t, testkit.Program(t), database.URL, "up", "--target-version", strconv.Itoa(version))
	require.Zero(t, created.code, created.stderr)

	db, err := pg.Open(t.Context(), pg.Config{URL: database.URL, MaxConns: 4, Passive: true})
	require.NoError(t, err)
	defer db.Close()
	_, err = db.EnsureInstallation(t.Context())
	require.NoError(t, err)
	return database
}

func requireStartRefused(t *testing.T, m *testkit.Member, code string) {
	t.Helper()
	m.Launch(t)
	require.Equal(t, exitGate, m.ExitCode(t, testkit.Timeout), m.Log)
	require.Contains(t, m.Log.Tail(1), code)
}

func TestABrokerThatAppliesNoSchemaNeedsMigrateUp(t *testing.T) {
	t.Parallel()
	database := createdAt(t, 22)
	m := testkit.NewMember(t, "broker", database.URL, "WAGGLE_APPLY_SCHEMA=0")
	requireStartRefused(t, m, schema.CodeDatabaseOlder)
	require.Equal(t, 22, statusOf(t, testkit.Program(t), database.URL).Database.Current)

	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "up").code)
	m.Restart(t)
	require.Contains(t, pushPayload(t, m, "1").Body, `"queued"`)
}

func TestEveryStartLocksOutEarlierReleases(t *testing.T) {
	t.Parallel()
	database := createdAt(t, schema.BuildNeeds)
	conn := testkit.ConnectTo(t, database.URL)
	testkit.RunSQL(t, conn, `update waggle.gate set system_floor = 26;
		insert into waggle.broker values (gen_random_uuid(), 'earlier', '0.5.0', '', '', 10, 26, 5, 1, 2,
			false, now(), now() + interval '1 hour')`)
	m := testkit.NewMember(t, "broker", database.URL, "WAGGLE_APPLY_SCHEMA=0")
	requireStartRefused(t, m, schema.CodeOutsideWindow)

	testkit.RunSQL(t, conn, "delete from waggle.broker")
	m.Restart(t)
	require.Equal(t, schema.BuildNeeds, statusOf(t, testkit.Program(t), database.URL).Database.Floor)

	// A restore takes back both.
	testkit.RunSQL(t, conn, "update waggle.gate set system_floor = 26; delete from waggle.broker")
	testkit.AwaitSQL(t, conn, "(select system_floor = 27 from waggle.gate)")
}

func TestARunningBrokerWritesNothingToARestoredEarlierSchema(t *testing.T) {
	t.Parallel()
	for _, version := range []int{10, schema.BuildNeeds - 1} {
		t.Run(strconv.Itoa(version), func(t *testing.T) {
			t.Parallel()
			database := createdAt(t, version)
			backup := testkit.BackUp(t, database)
			m := testkit.StartCluster(t, database.URL, 1, "WAGGLE_SPOOL_DIR="+t.TempDir())[0]
			require.Contains(t, pushPayload(t, m, "1").Body, `"queued"`)

			// A restore can deadlock with the builds of indexes that follow the migration.
			conn := testkit.ConnectTo(t, database.URL)
			testkit.Eventually(t, "the leader has built the indexes", func() bool {
				absent, err := schema.AbsentIndexes(t.Context(), conn)
				return err == nil && len(absent) == 0
			})

			output, err := backup.Restore()
			require.NoError(t, err, output)
			const push = `{"items":[{"queue":"q","payload":2}]}`
			pushed, pushErr := testkit.TryCall(t.Context(), "POST", m.URL+"/api/v1/push", push)
			require.Equal(t, exitGate, m.ExitCode(t, testkit.Timeout), m.Log)
			require.Contains(t, m.Log.Tail(1), schema.CodeDatabaseOlder)
			var queues int
			require.NoError(t, conn.QueryRow(t.Context(), "select count(*) from waggle.queue").Scan(&queues))
			require.Zero(t, queues)

			m.Restart(t)
			awaitReplay(t, testkit.Cluster{m})
			require.Contains(t, pushPayload(t, m, "3").Body, `"queued"`)
			want := []string{"3"}
			if pushErr == nil && strings.Contains(pushed.Body, `"buffered"`) {
				want = []string{"2", "3"}
			}
			stored := testkit.FiredMessages(t, testkit.NewClient(t, m.URL), "q")
			require.Equal(t, want, testkit.PayloadsByKey(stored)[""])
		})
	}
}

func TestABrokerThatWaitsForAnothersMigrationChecksTheRestore(t *testing.T) {
	t.Parallel()
	database := createdAt(t, migration.OpenMessages-1)
	conn := testkit.ConnectTo(t, database.URL)
	backup := testkit.BackUp(t, database)
	testkit.RunSQL(t, conn, `insert into waggle.log_start (partition_id, live_offset) values (1, 5);
		create schema reports;
		create view reports.starts as select live_offset from waggle.log_start`)
	backup.RestoreWithErrors("")

	// This lock holds up the migration until the broker has connected.
	tx, err := testkit.ConnectTo(t, database.URL).Begin(t.Context())
	require.NoError(t, err)
	_, err = tx.Exec(t.Context(), "lock table waggle.consumer_group in access share mode")
	require.NoError(t, err)
	applied := make(chan error, 1)
	go func() {
		_, err := schema.Apply(t.Context(), database.URL, schema.Options{Build: "test"})
		applied <- err
	}()
	testkit.AwaitSQL(t, conn, `exists (select from pg_locks l join pg_database d on d.oid = l.database
		where l.locktype = 'advisory' and d.datname = current_database())`)

	// Without this setting, the broker would open another connection to count the API keys.
	m := testkit.NewMember(t, "broker", database.URL, "WAGGLE_ALLOW_ANONYMOUS=true")
	m.Launch(t)
	m.Log.Await(t, "waiting for another session that applies the schema")
	require.NoError(t, tx.Commit(t.Context()))
	require.NoError(t, <-applied)

	require.Equal(t, exitDatabase, m.ExitCode(t, testkit.Timeout), m.Log)
	require.Contains(t, m.Log.Tail(1), "a restore has failed to replace the tables log_start")
}
