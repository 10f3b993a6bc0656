package node_test

import (
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

func pushOne(t *testing.T, m *testkit.Member, queue string) {
	t.Helper()
	answer := testkit.Call(t, http.MethodPost, m.URL+"/api/v1/push", `{"items":[{"queue":"`+queue+`","payload":1}]}`)
	require.Contains(t, answer.Body, `"queued"`)
}

func pipeDump(t *testing.T, script string, from, to *pgtest.Database) {
	t.Helper()
	command := exec.CommandContext(t.Context(), "bash", "-o", "pipefail", "-c", script)
	command.Env = append(os.Environ(), "FROM="+from.URL, "TO="+to.URL)
	output, err := command.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

func TestABrokerNoticesSequencesThatAreBehind(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	owner := testkit.ConnectTo(t, database.URL)
	// Partition 1 belongs to a deleted queue, and queue 1 exists.
	testkit.RunSQL(t, owner, `insert into waggle.purge (partition_id) values (1);
		insert into waggle.queue (id, tenant, name) overriding system value values (1, gen_random_uuid(), 'old')`)

	role, restricted := database.NewLogin(t)
	database.Administer(t, strings.ReplaceAll(`revoke `+pgtest.Role+` from ROLE; grant usage on schema waggle to ROLE;
		grant select, insert, update, delete on all tables in schema waggle to ROLE;
		grant usage on all sequences in schema waggle to ROLE`, "ROLE", role))
	refused := testkit.NewMember(t, "restricted", restricted)
	refused.Launch(t)
	require.Equal(t, exitDatabase, refused.ExitCode(t, testkit.Timeout))
	_, command, found := strings.Cut(refused.Log.Tail(1), "run `")
	require.True(t, found, refused.Log)
	command, _, _ = strings.Cut(command, "`")

	testkit.RunSQL(t, owner, command)
	refused.Restart(t)
	refused.Kill()

	testkit.RunSQL(t, owner, "alter table waggle.queue alter id restart; alter table waggle.partition alter id restart")
	m := testkit.StartCluster(t, database.URL, 1)[0]
	pushOne(t, m, "new")
	testkit.AwaitSQL(t, owner, "(select min(id) from waggle.partition) > 1")
	require.Contains(t, m.Log.String(), "WG0061")
}

// This follows "Moving to another server" in docs/operate/postgres.md, but leaves the broker running and the sequences
// to it.
func TestAMoveByLogicalReplication(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	old := pgtest.New(t, pgtest.Finalized(), pgtest.On(pgtest.NewServer(t, map[string]string{"wal_level": "logical"})))
	moved := pgtest.New(t, pgtest.Empty(), pgtest.On(pgtest.NewServer(t, nil)))
	source, target := testkit.ConnectTo(t, old.SuperURL), testkit.ConnectTo(t, moved.SuperURL)
	proxy := pgtest.NewProxy(t, old.URL)
	m := testkit.StartCluster(t, proxy.URL(), 1)[0]
	c := testkit.NewClient(t, m.URL)
	pushOne(t, m, "before")

	pipeDump(t, `pg_dump --schema-only --schema=waggle "$FROM" | psql -v ON_ERROR_STOP=1 "$TO"`, old, moved)
	testkit.RunSQL(t, source, "create publication waggle_move for tables in schema waggle")
	testkit.RunSQL(t, target, "create subscription waggle_move connection '"+old.SuperURL+"' publication waggle_move")
	testkit.AwaitSQL(t, target, "(select bool_and(srsubstate = 'r') from pg_subscription_rel)")

	// Updates and deletes need a replica identity.
	pushOne(t, m, "during")
	pushOne(t, m, "deleted")
	require.Len(t, testkit.ReceiveMessages(t, c, "deleted", 1), 1)
	_, err := c.DeleteQueue(t.Context(), "deleted")
	require.NoError(t, err)

	testkit.RunSQL(t, source, "alter role "+pgtest.Role+" nologin")
	testkit.RunSQL(t, source, "select pg_terminate_backend(pid, 5000) from pg_stat_activity where usename = $1",
		pgtest.Role)
	testkit.RunSQL(t, source, "insert into waggle.setting (name, value) values ('moved', 'true')")
	testkit.AwaitSQL(t, target, "exists (select from waggle.setting where name = 'moved')")
	testkit.RunSQL(t, target, "drop subscription waggle_move")

	// The broker asks for the database by the name that it had on the old server.
	require.NoError(t, target.Close(t.Context()))
	address, err := url.Parse(moved.SuperURL)
	require.NoError(t, err)
	address.Path = "/postgres"
	admin := testkit.ConnectTo(t, address.String())
	testkit.RunSQL(t, admin, "alter database "+moved.Name+" rename to "+old.Name)
	proxy.Redirect(t, moved.URL)
	m.Log.Await(t, "WG0061")

	pushOne(t, m, "after")
	m.Kill()
	m.Restart(t)
	require.Contains(t, m.Log.String(), "WG0008")
	pushOne(t, m, "restarted")
	for _, queue := range []string{"before", "during", "after", "restarted"} {
		require.Len(t, testkit.ReceiveMessages(t, c, queue, 1), 1, queue)
	}

	// The fixture drops the database by its first name.
	m.Kill()
	const disconnect = "select pg_terminate_backend(pid, 5000) from pg_stat_activity where datname = $1"
	testkit.RunSQL(t, admin, disconnect, old.Name)
	testkit.RunSQL(t, admin, "alter database "+old.Name+" rename to "+moved.Name)
}
