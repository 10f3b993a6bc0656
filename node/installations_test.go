package node_test

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/outbox"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

// runIn runs a command against one installation, checks its exit code and returns its output.
func runIn(t *testing.T, url, schema string, exit int, arguments string) string {
	t.Helper()
	environ := []string{"WAGGLE_DATABASE_URL=" + url}
	process := testkit.StartProcess(t, environ, nil, append(strings.Fields(arguments), "--schema", schema)...)
	require.Equal(t, exit, process.ExitCode(t, testkit.Timeout), "%s: %s", arguments, process.Log)
	return process.Log.String()
}

func sendThroughOutbox(t *testing.T, conn *pgx.Conn, schema, value string) {
	t.Helper()
	require.NoError(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
		return outbox.NewStream[string]("q").InSchema(schema).Send(t.Context(), tx, value)
	}))
}

func requireOnlyMessage(t *testing.T, c *client.Client, queue, payload string) {
	t.Helper()
	messages := testkit.ReceiveMessages(t, c, queue, 1)
	require.Len(t, messages, 1)
	require.JSONEq(t, payload, string(messages[0].Data))
}

func TestTwoInstallationsShareOnlyTheDatabase(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Empty(), pgtest.InSchema("")).URL
	conn := testkit.ConnectTo(t, url)

	// Without encryption, only the cluster's label keeps the meshes apart.
	first := testkit.StartCluster(t, url, 1, "WAGGLE_MESH_PLAINTEXT=true")
	second := testkit.StartCluster(t, url, 2, "WAGGLE_MESH_PLAINTEXT=true", "WAGGLE_SCHEMA=orders",
		"WAGGLE_MESH_JOIN="+first[0].Mesh(t).Self.Address)
	clusters := map[string]testkit.Cluster{"waggle": first, "orders": second}

	for schema, cluster := range clusters {
		assert.Contains(t, cluster[0].Log.Await(t, "joined the cluster"), `"schema":"`+schema+`"`)
		cluster.AwaitLeader(t, cluster[0], 0)
		sendThroughOutbox(t, conn, schema, schema)
	}

	for schema, cluster := range clusters {
		requireOnlyMessage(t, testkit.NewClient(t, cluster.URLs()...), "q", `"`+schema+`"`)
		testkit.AwaitSQL(t, conn, "exists (select from pg_stat_activity "+
			"where datname = current_database() and query = 'listen "+schema+"_outbox')")

		cluster.AwaitMesh(t)
		assert.Len(t, cluster[0].Mesh(t).Peers, len(cluster)-1)
	}

	testkit.AwaitSQL(t, conn, `count(distinct objid) = 2 from pg_locks
		where locktype = 'advisory' and pid in (select pid from waggle.leader union select pid from orders.leader)`)

	mixed := runIn(t, url, "orders", 1, "doctor --url "+first[0].URL)
	assert.Contains(t, mixed, "other-installation")
}

// The database has no installation in the schema waggle, but an application's table.
func TestFeaturesWorkInAnotherSchema(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Empty(), pgtest.InSchema("")).URL
	ctx, conn := t.Context(), testkit.ConnectTo(t, url)
	testkit.RunSQL(t, conn, "create schema waggle")
	testkit.RunSQL(t, conn, "set search_path = waggle;"+runDDL(t))

	own := testkit.ConnectorsFile(t, "outboxes: {shop: {table: waggle.outbox}}")
	broker := testkit.StartCluster(t, url, 1, "WAGGLE_SCHEMA=orders", "WAGGLE_MESH=off", own)[0]
	c := testkit.NewClient(t, broker.URL)
	shell := testkit.Shell{T: t, URL: broker.URL, Dir: t.TempDir()}

	sendThroughOutbox(t, conn, "orders", "waggle.queue")
	requireOnlyMessage(t, c, "q", `"waggle.queue"`)

	testkit.RunSQL(t, conn, `insert into waggle.outbox (topic, payload) values ('own', '1')`)
	requireOnlyMessage(t, c, "own", "1")

	shell.Run(0, "", `kv put config table "waggle.kv"`)
	assert.Contains(t, shell.Run(0, "", "kv get config table"), "waggle.kv")

	shell.Run(0, "2", "push timed --delay 1ms")
	requireOnlyMessage(t, c, "timed", "2")

	_, err := c.PutSchedule(ctx, client.Schedule{Name: "s", Cron: "0 0 1 1 *", Queue: "ticks", Payload: []byte("3")})
	require.NoError(t, err)
	testkit.RunSQL(t, conn, "update orders.schedule set next_at = now()")
	requireOnlyMessage(t, c, "ticks", "3")

	testkit.AwaitSQL(t, conn, "count(*) >= 3 from orders.job where last_success is not null")
	assert.NotRegexp(t, `SQLSTATE (42|3F)`, broker.Log.String())

	testkit.RunSQL(t, conn, "alter table orders.cursor set (autovacuum_enabled = off)")
	doctor := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + url, "WAGGLE_SCHEMA=orders"}, nil,
		"doctor", "--url", broker.URL)
	doctor.ExitCode(t, testkit.Timeout)
	assert.Contains(t, doctor.Log.String(), "alter table orders.cursor reset")
	assert.NotRegexp(t, "could not check|tables-differ|gate-closed|other-installation", doctor.Log.String())
}

func runDDL(t *testing.T) string {
	process := testkit.StartProcess(t, nil, nil, "outbox", "ddl")
	require.Zero(t, process.ExitCode(t, testkit.Timeout))
	return process.Log.String()
}

func TestMigrationsStayInTheirSchema(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized(), pgtest.InSchema("")).URL
	conn := testkit.ConnectTo(t, url)
	before := runIn(t, url, "waggle", 0, "migrate versions --output json")

	// The default installation's migration lock must not hold this one up.
	testkit.RunSQL(t, conn, "select pg_advisory_lock($1, $2)", schema.Product, schema.LockKey())

	script := runIn(t, url, "orders", 0, "migrate up --print")
	assert.Contains(t, script, "create table if not exists orders.queue")
	assert.NotRegexp(t, `waggle\.\w|schema waggle|'waggle'`, script)

	runIn(t, url, "orders", 0, "migrate up")
	down := runIn(t, url, "orders", 0, "migrate down --target-version 27")
	assert.Contains(t, down, "`waggle migrate up --schema orders`")

	runIn(t, url, "orders", 0, "migrate up")
	runIn(t, url, "orders", 0, "migrate finalize")
	var status schema.Status
	require.NoError(t, json.Unmarshal([]byte(runIn(t, url, "orders", 0, "migrate status --output json")), &status))
	assert.Equal(t, schema.BuildKnows, status.Database.Current)
	assert.NotContains(t, runIn(t, url, "orders", 0, "migrate check"), "index")

	testkit.RunSQL(t, conn, "alter table orders.queue drop column options")
	repair := runIn(t, url, "orders", 3, "migrate check")
	assert.Contains(t, repair, `alter table orders."queue" add column`)
	assert.Contains(t, repair, "`waggle migrate check --schema orders`")

	assert.Equal(t, before, runIn(t, url, "waggle", 0, "migrate versions --output json"))
	runIn(t, url, "waggle", 0, "migrate check")
}

func TestSpoolOfOneSchemaIsNotReplayedIntoAnother(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized(), pgtest.InSchema(""))
	proxy := pgtest.NewProxy(t, database.URL)
	dir := t.TempDir()
	settings := []string{"WAGGLE_SPOOL_DIR=" + dir, "WAGGLE_MESH=off"}

	writer := testkit.StartCluster(t, proxy.URL(), 1, settings...)[0]
	c := testkit.NewClient(t, writer.URL)
	require.NoError(t, c.Admin().SetPushMaintenance(t.Context(), true))
	testkit.Shell{T: t, URL: writer.URL, Dir: t.TempDir()}.Run(0, "1", "push q")
	writer.Kill()

	other := testkit.StartCluster(t, proxy.URL(), 1, append(settings, "WAGGLE_SCHEMA=orders")...)[0]
	assert.Contains(t, other.Log.Await(t, "spool file kept"), "another installation")
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database.URL), "not exists (select from orders.segment)")
	other.Signal(syscall.SIGTERM)
	other.ExitCode(t, testkit.Timeout)

	// A broker that starts during an outage takes its identity from one of these.
	records, err := filepath.Glob(filepath.Join(dir, "installation-*"))
	require.NoError(t, err)
	assert.Len(t, records, 2)

	writer.Restart(t)
	require.NoError(t, c.Admin().SetPushMaintenance(t.Context(), false))
	requireOnlyMessage(t, c, "q", "1")
}

func TestBrokersWarnOfDifferentConnectors(t *testing.T) {
	t.Parallel()
	url := pgtest.New(t, pgtest.Finalized()).URL
	conn := testkit.ConnectTo(t, url)
	start := func(name string, settings ...string) *testkit.Member {
		member := testkit.NewMember(t, name, url, append(settings, "WAGGLE_MESH=off")...)
		member.Restart(t)
		testkit.AwaitSQL(t, conn, `exists (select from waggle.broker b
			join waggle.setting s on s.name = 'connectors:' || b.start_id where b.name = '`+name+`')`)
		return member
	}

	plain := start("plain")
	assert.Contains(t, plain.Log.Await(t, "joined the cluster"), `"peers":0`)
	same := start("same")

	mailer := start("mailer", testkit.ConnectorsFile(t, "sources: {hooks: {type: http, queue: q}}"))
	assert.Contains(t, mailer.Log.Await(t, "joined the cluster"), `"peers":2`)
	warning := mailer.Log.Await(t, `"peer":"plain"`)
	assert.Contains(t, warning, "WG0090")
	assert.Contains(t, warning, `"only_here":["source hooks"]`)
	assert.NotContains(t, same.Log.String(), `"peer":"plain"`)

	// The next broker to publish removes the record of one that has left.
	mailer.Signal(syscall.SIGTERM)
	mailer.ExitCode(t, testkit.Timeout)
	late := start("late")
	testkit.AwaitSQL(t, conn, "count(*) = 3 from waggle.setting where name like 'connectors:%'")
	assert.NotContains(t, late.Log.String(), "WG0090")
}
