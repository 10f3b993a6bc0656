package restoretest

import (
	"path/filepath"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// method is one way in which a database goes back.
type method struct {
	name string
	// backUp takes a backup, and returns the function that restores it.
	backUp func(*site) (restore func())
}

var methods = []method{
	{"lock_and_clean", fromDump(lockAndClean)},
	{"clean_in_one_transaction", fromDump(cleanInOneTransaction)},
	{"clean_without_transaction", fromDump(clean)},
	{"drop_schema", fromDump(dropSchema)},
	{"drop_database", fromDump(dropDatabase)},
	{"swap_databases", fromDump(swapDatabases)},
	{"truncate", fromDump(truncate)},
	{"point_in_time", pointInTime},
	{"cold_copy", coldCopy},
	{"failover", failover},
}

func fromDump(restore func(s *site, dump string)) func(*site) func() {
	return func(s *site) func() {
		dump := filepath.Join(s.t.TempDir(), "waggle.dump")
		s.runTool("pg_dump", "--format=custom", "--schema=waggle", "--file", dump, s.database.SuperURL)
		return func() { restore(s, dump) }
	}
}

// lockAndClean is what docs/operate/backup.md recommends. It needs no help against deadlocks.
func lockAndClean(s *site, dump string) {
	script := dump + ".sql"
	s.runTool("pg_restore", "--clean", "--file", script, dump)
	psql := s.tool("psql", "--no-psqlrc", "--quiet", "--single-transaction", "--set", "ON_ERROR_STOP=1",
		"--command", "lock table waggle.schema_step", "--file", script, s.database.SuperURL)
	output, err := psql.CombinedOutput()
	require.NoError(s.t, err, "%s", output)
}

func cleanInOneTransaction(s *site, dump string) {
	s.runTool("pg_restore", "--clean", "--single-transaction", "--dbname", s.database.SuperURL, dump)
}

func clean(s *site, dump string) {
	s.runTool("pg_restore", "--clean", "--dbname", s.database.SuperURL, dump)
}

func dropSchema(s *site, dump string) {
	s.runTool("psql", "--no-psqlrc", "--command", "drop schema waggle cascade", s.database.SuperURL)
	s.runTool("pg_restore", "--dbname", s.database.SuperURL, dump)
}

// dropDatabase lets the brokers reach the new database while it is still empty.
func dropDatabase(s *site, dump string) {
	name := s.database.Name
	s.interrupt(func() {
		s.administer("drop database "+name+" with (force)", "create database "+name+" owner "+pgtest.Role)
	})
	s.runTool("pg_restore", "--dbname", s.database.SuperURL, dump)
}

func swapDatabases(s *site, dump string) {
	s.administer("create database restored owner " + pgtest.Role)
	s.runTool("pg_restore", "--dbname", s.superURL("restored"), dump)

	name := s.database.Name
	s.interrupt(func() {
		s.administer(
			"alter database "+name+" allow_connections false",
			"select pg_terminate_backend(pid) from pg_stat_activity where datname = '"+name+"'",
			"alter database "+name+" rename to replaced",
			"alter database restored rename to "+name,
		)
	})
}

const truncateAll = `do $$ begin
	execute (select 'truncate ' || string_agg(format('waggle.%I', tablename), ', ')
		from pg_tables where schemaname = 'waggle');
end $$`

// truncate keeps the tables, and so their OIDs and the statements that were prepared for them.
func truncate(s *site, dump string) {
	rows := dump + ".sql"
	s.runTool("pg_restore", "--data-only", "--file", rows, dump)
	s.runTool("psql", "--no-psqlrc", "--quiet", "--single-transaction", "--set", "ON_ERROR_STOP=1",
		"--command", "set session_replication_role = replica", // the rows are not in the order of the foreign keys
		"--command", truncateAll, "--file", rows, s.database.SuperURL)
}

const recoverToRestorePoint = `mv data lost
mv backup data
cat >>data/postgresql.auto.conf <<END
restore_command = 'cp ../lost/pg_wal/%f %p'
recovery_target_name = 'backup'
recovery_target_action = 'promote'
END
touch data/recovery.signal
chown -R --reference=lost data`

func pointInTime(s *site) (restore func()) {
	s.runTool("pg_basebackup", "--dbname", s.server.SuperURL(), "--pgdata", filepath.Join(s.server.Dir(), "backup"),
		"--checkpoint", "fast", "--no-sync")
	s.administer("select pg_create_restore_point('backup')")

	return func() {
		s.interrupt(func() {
			s.server.Stop()
			s.runInServerFolder(recoverToRestorePoint)
			s.server.Start()
			testkit.AwaitSQL(s.t, testkit.ConnectTo(s.t, s.server.SuperURL()), "not pg_is_in_recovery()")
		})
	}
}

// coldCopy keeps the system identifier, the timeline and every OID. It looks like a clean restart.
func coldCopy(s *site) (restore func()) {
	whileStopped := func(script string) {
		s.interrupt(func() {
			s.server.Stop()
			s.runInServerFolder(script)
			s.server.Start()
		})
	}

	whileStopped("cp -a data backup")
	return func() { whileStopped("mv data lost; mv backup data") }
}

func failover(s *site) (restore func()) {
	standby := pgtest.NewStandby(s.t, s.server)
	standby.Lag()

	return func() {
		s.interrupt(func() {
			s.server.StopImmediately()
			standby.Promote()
			s.address.Redirect(s.t, standby.SuperURL())
		})
	}
}
