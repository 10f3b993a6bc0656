package doctor

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// limits let a test see at once what otherwise takes minutes.
var limits = Limits{Pool: 16, Lag: time.Minute, Snapshot: time.Millisecond}

func examine(t *testing.T, config Config) *Report {
	t.Helper()
	config.Limits, config.Build, config.LookAtDatabase = limits, "1.2.3", config.DirectURL != ""
	report, err := Examine(t.Context(), config)
	require.NoError(t, err)
	for _, f := range report.Findings {
		t.Logf("%s %s: %s. %s", f.Severity, f.Name, f.Text, f.Remedy)
	}
	return report
}

// requireFinding returns the finding of a name.
func requireFinding(t *testing.T, report *Report, name string) Finding {
	t.Helper()
	for _, f := range report.Findings {
		if f.Name == name {
			return f
		}
	}
	t.Fatalf("no finding %s", name)
	return Finding{}
}

func connect(t *testing.T, address string) *pgx.Conn {
	t.Helper()
	conn, err := pgtest.Connect(t.Context(), address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close(context.Background()) })
	return conn
}

func execute(t *testing.T, address string, statements ...string) {
	t.Helper()
	conn := connect(t, address)
	for _, statement := range statements {
		_, err := conn.Exec(t.Context(), statement)
		require.NoError(t, err, statement)
	}
	// Statistics are written when a session ends, at the latest.
	require.NoError(t, conn.Close(t.Context()))
}

// Each statement breaks a database that was well; what it provokes is all that is found in addition.
func TestWhatIsWrongInADatabase(t *testing.T) {
	t.Parallel()
	const here = "do $$ begin execute format('alter database %%I set %s', current_database()); end $$"
	for name, test := range map[string]struct {
		statements []string
		text       string
	}{
		"not-durable":         {[]string{fmt.Sprintf(here, "synchronous_commit = off")}, "synchronous_commit is off"},
		"encoding-incomplete": {[]string{fmt.Sprintf(here, "client_encoding = WIN1252")}, "WIN1252"},
		"database-unfit":      {[]string{fmt.Sprintf(here, "default_transaction_read_only = on")}, "read-only for this role"},
		"connections-used-up": {
			[]string{"do $$ begin execute format('alter database %I connection limit 0', current_database()); end $$"}, "too many connections for database",
		},
		"missing-rights": {[]string{"revoke delete, update on waggle.cursor from " + pgtest.Role}, "delete, update on cursor"},
		"tables-differ":  {[]string{"alter table waggle.queue drop column namespace"}, "namespace"},
		"gate-closed":    {[]string{"update waggle.gate set system_floor = 999", "alter table waggle.queue drop column namespace"}, schema.CodeDatabaseNewer},
		"schema-held":    {[]string{"insert into waggle.setting (name, value) values ('schema_hold', '10')"}, "migration 10"},
		"autovacuum-off": {[]string{"alter table waggle.cursor set (autovacuum_enabled = off)"}, "cursor"},
		"dead-rows": {[]string{
			"alter table waggle.touched set (autovacuum_enabled = off)",
			"insert into waggle.touched (partition_id) select generate_series(1, 50000)", "delete from waggle.touched",
		}, "touched has 50000 dead rows"},
		"clock-step": {[]string{
			`insert into waggle.setting (name, value)
			values ('clock:step', jsonb_build_object('at', now(), 'nanoseconds', -8 * 3600e9))`,
		}, "stepped back by 8h"},
		"costly-updates": {[]string{
			"alter table waggle.cursor set (fillfactor = 100)",
			"select setval('waggle.partition_id_seq', 10000), setval('waggle.consumer_group_id_seq', 1)",
			"insert into waggle.cursor (partition_id, group_id, committed) select generate_series(1, 10000), 1, 0",
			"update waggle.cursor set committed = 1",
		}, "of 10000 updates of cursor"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := pgtest.New(t)
			execute(t, db.SuperURL, test.statements...)
			report := examine(t, Config{DirectURL: db.URL})
			require.Contains(t, requireFinding(t, report, name).Text, test.text)
			for _, f := range report.Findings {
				require.Contains(t, []string{
					name, "no-leader", "upgrade-not-finalized", "expected-throughput",
					// The machine may be busy, and autovacuum a moment late.
					"slow-commits", "far-database", "old-snapshot", "not-looked-at", "autovacuum-off",
				}, f.Name)
			}
		})
	}
}

func TestADatabaseWithoutASchema(t *testing.T) {
	t.Parallel()
	report := examine(t, Config{DirectURL: pgtest.New(t, pgtest.Empty()).URL})
	require.Contains(t, requireFinding(t, report, "gate-closed").Text, "no waggle schema")
	require.False(t, report.Has("no-leader", "not-looked-at"), "one finding says it all")
}

func TestADatabaseWaitsForTheEndOfAnUpgrade(t *testing.T) {
	t.Parallel()
	require.True(t, examine(t, Config{DirectURL: pgtest.New(t).URL}).Has("upgrade-not-finalized"))
	require.False(t, examine(t, Config{DirectURL: pgtest.New(t, pgtest.Finalized()).URL}).Has("upgrade-not-finalized"))
	created := pgtest.New(t, pgtest.Empty())
	created.Migrate(t)
	require.False(t, examine(t, Config{DirectURL: created.URL}).Has("upgrade-not-finalized"))
}

func TestADatabaseThatCannotBeReached(t *testing.T) {
	t.Parallel()
	report := examine(t, Config{DirectURL: "postgres://somebody:secret@127.0.0.1:1/waggle"})
	require.Equal(t, "the database at 127.0.0.1:1 is unreachable: connection refused", requireFinding(t, report, "database-unreachable").Text)
	report = examine(t, Config{DirectURL: strings.Replace(pgtest.New(t).URL, pgtest.Role, "nobody", 1)})
	require.Contains(t, requireFinding(t, report, "database-unreachable").Text, "nobody")
	require.False(t, report.Database)
}

func TestAnOldSnapshotIsNamedWithItsHolder(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	holder := connect(t, db.URL+"&application_name=report")
	_, err := holder.Exec(t.Context(), "begin isolation level repeatable read; select 1")
	require.NoError(t, err)
	f := requireFinding(t, settled(t, Config{DirectURL: db.URL}, "old-snapshot", true), "old-snapshot")
	require.Contains(t, f.Text, `application "report", idle in transaction`)
	require.Contains(t, f.Remedy, fmt.Sprintf("pg_terminate_backend(%d)", holder.PgConn().PID()))
}

func TestALockedTableIsNamedAndHoldsNothingUp(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	db := pgtest.New(t)
	holder := connect(t, db.URL)
	_, err := holder.Exec(t.Context(), "begin; lock table waggle.cursor in access exclusive mode; select pg_sleep(2.1)")
	require.NoError(t, err)
	report := examine(t, Config{DirectURL: db.URL})
	f := requireFinding(t, report, "table-locked")
	require.Contains(t, f.Text, "AccessExclusiveLock on cursor")
	require.Contains(t, f.Remedy, fmt.Sprint(holder.PgConn().PID()))
	require.False(t, report.Has("clock-skew"))
	require.True(t, report.Has("not-looked-at"), "the statistics of tables waited in vain")
	require.True(t, report.Has("no-leader"), "the rest was looked at all the same")
}

// A table is closed to brokers already while somebody waits to lock it behind a dump.
func TestWhoWaitsForALockHoldsUpOthers(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	db := pgtest.New(t)
	dump, waiter := connect(t, db.URL), connect(t, db.URL+"&application_name=vacuum")
	_, err := dump.Exec(t.Context(), "begin; lock table waggle.cursor in access share mode")
	require.NoError(t, err)
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = waiter.Exec(t.Context(), "begin; lock table waggle.cursor in access exclusive mode") // ended below
	}()
	f := saying(t, Config{DirectURL: db.URL}, "table-locked", `application "vacuum"`)
	require.Contains(t, f.Text, "is queued behind another session for AccessExclusiveLock on cursor")
	_, remedy, _ := strings.Cut(f.Remedy, "Terminate the session: ")
	execute(t, db.URL, remedy)
	<-done
	require.False(t, examine(t, Config{DirectURL: db.URL}).Has("table-locked"))
}

func TestASlotThatNobodyReadsFillsTheDisk(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, map[string]string{"min_wal_size": "32MB", "max_wal_size": "32MB"})
	config := Config{DirectURL: server.SuperURL()}
	execute(t, server.SuperURL(), "select pg_create_physical_replication_slot('forgotten', true)")
	require.False(t, examine(t, config).Has("slot-holds-wal"))
	for range 6 { // a file of the log each
		execute(t, server.SuperURL(), "select pg_logical_emit_message(false, 'fill', 'x')", "select pg_switch_wal()")
	}
	execute(t, server.SuperURL(), "checkpoint")
	f := requireFinding(t, examine(t, config), "slot-holds-wal")
	require.Contains(t, f.Text, "forgotten (inactive) retains ")
	_, remedy, _ := strings.Cut(f.Remedy, "if it is unused: ")
	execute(t, server.SuperURL(), remedy)
	require.False(t, examine(t, config).Has("slot-holds-wal"))
}

func TestSessionsOfOthersAreHidden(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	connect(t, db.SuperURL)
	require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: db.URL}), "not-looked-at").Text, "1 session of other users")
	require.False(t, examine(t, Config{DirectURL: db.SuperURL}).Has("not-looked-at"))
}

func TestAStrangerHoldsTheLeaderLock(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	stranger := connect(t, db.URL+"&application_name=migration")
	class, instance := pg.LeaderLockKey(uuid.Nil)
	_, err := stranger.Exec(t.Context(), "select pg_advisory_lock($1::int, $2::int)", class, instance)
	require.NoError(t, err)
	report := examine(t, Config{DirectURL: db.URL})
	f := requireFinding(t, report, "foreign-lock-holder")
	require.Contains(t, f.Text, `application "migration"`)
	require.Contains(t, f.Remedy, fmt.Sprint(stranger.PgConn().PID()))
	require.False(t, report.Has("no-leader"))
}

// One server is set up as badly as possible.
func TestWhatIsWrongWithAServer(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	server := pgtest.NewServer(t, map[string]string{
		"fsync": "off", "autovacuum": "off", "shared_buffers": "128kB", "max_connections": "20", "max_prepared_transactions": "2",
	})
	db := pgtest.New(t, pgtest.On(server))
	execute(t, db.SuperURL, "create table public.paid (n int)", "begin", "insert into public.paid values (1)", "prepare transaction 'payment 7'")
	report := examine(t, Config{DirectURL: db.SuperURL})
	require.Contains(t, requireFinding(t, report, "not-durable").Text, "fsync")
	require.Contains(t, requireFinding(t, report, "autovacuum-off").Text, "autovacuum is off")
	require.Contains(t, requireFinding(t, report, "small-shared-buffers").Text, "shared_buffers is 128 kB")
	require.Contains(t, requireFinding(t, report, "forgotten-prepared-transaction").Remedy, "rollback prepared 'payment 7'")
	execute(t, db.SuperURL, "rollback prepared 'payment 7'")

	for range 15 {
		connect(t, db.URL)
	}
	require.True(t, examine(t, Config{DirectURL: db.SuperURL}).Has("connections-nearly-used-up"))
	for {
		conn, err := pgtest.Connect(t.Context(), db.URL)
		if err != nil {
			break
		}
		defer conn.Close(context.Background())
	}
	require.True(t, examine(t, Config{DirectURL: db.URL}).Has("connections-used-up"))
}

func TestSlowDisksAndFarServers(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	// The server waits this many microseconds for company before it writes a commit.
	server := pgtest.NewServer(t, map[string]string{"commit_delay": "50000", "commit_siblings": "0"})
	require.Contains(t, requireFinding(t, examine(t, Config{DirectURL: server.SuperURL()}), "slow-commits").Text, "a commit takes")

	proxy := pgtest.NewProxy(t, server.SuperURL())
	proxy.Delay(10 * time.Millisecond)
	require.True(t, examine(t, Config{DirectURL: proxy.URL()}).Has("far-database"))

	report := examine(t, Config{DatabaseURL: pgtest.NewStandby(t, server).SuperURL(), DirectURL: server.SuperURL()})
	require.Contains(t, requireFinding(t, report, "database-unfit").Text, "standby")
	require.True(t, report.Database, "the way to the primary was looked at all the same")
}

// A query on a standby holds rows back through its connection, then through a slot, which still does so when the standby has gone.
func TestAStandbyHoldsRows(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	primary := pgtest.NewServer(t, nil)
	standby := pgtest.NewStandby(t, primary)
	execute(t, standby.SuperURL(), "alter system set hot_standby_feedback = on", "alter system set wal_receiver_status_interval = '1s'", "select pg_reload_conf()")
	query := connect(t, standby.SuperURL())
	_, err := query.Exec(t.Context(), "begin isolation level repeatable read; select 1")
	require.NoError(t, err)
	execute(t, primary.SuperURL(), fmt.Sprintf("do $$ begin for i in 0..%d loop perform pg_current_xact_id(); commit; end loop; end $$", oldTransactions))

	config := Config{DirectURL: primary.SuperURL()}
	require.Contains(t, saying(t, config, "slot-holds-rows", "standby standby reports a query").Remedy, "End that query on the standby")

	execute(t, primary.SuperURL(), "select pg_create_physical_replication_slot('reader')")
	execute(t, standby.SuperURL(), "alter system set primary_slot_name = 'reader'", "select pg_reload_conf()")
	require.Contains(t, saying(t, config, "slot-holds-rows", "slot reader (active)").Remedy, "End the old query on the standby")

	standby.Stop()
	_, remedy, _ := strings.Cut(saying(t, config, "slot-holds-rows", "slot reader (inactive)").Remedy, "if it is unused: ")
	execute(t, primary.SuperURL(), remedy)
	require.False(t, examine(t, config).Has("slot-holds-rows"))
}

func TestAPoolerInTheWay(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	pooled := pgtest.NewPgBouncer(t, db.URL)
	report := examine(t, Config{DatabaseURL: pooled, DirectURL: db.URL})
	require.True(t, report.Has("database-url-pooled"))
	require.False(t, report.Has("direct-url-pooled"))
	report = examine(t, Config{DatabaseURL: pooled, DirectURL: pooled})
	require.True(t, report.Has("direct-url-pooled"))
	require.True(t, report.Has("upgrade-not-finalized"), "the rest was looked at all the same")
}
