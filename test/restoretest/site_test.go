package restoretest

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger/tenantledger"
	"waggle/pg/local"
	"waggle/pg/pgtest"
)

// site is a database on a server of its own, and the route that brokers take to it.
type site struct {
	t        *testing.T
	server   *pgtest.Server
	database *pgtest.Database
	// address stands for a service address, which a failover moves.
	address *pgtest.Proxy
	// pooledURL and console are empty without PgBouncer.
	pooledURL string
	console   *pgx.Conn
}

func newSite(t *testing.T) *site {
	server := pgtest.NewServer(t, map[string]string{
		"fsync": "off",
		// The old WAL directory serves as the archive of a point-in-time recovery.
		"wal_keep_size": "1GB",
	})
	// The brokers create the schema, so that it suits another build too. A restore locks tables in its own order.
	database := pgtest.New(t, pgtest.On(server), pgtest.Empty(), pgtest.AllowDeadlocks())
	return &site{t: t, server: server, database: database, address: pgtest.NewProxy(t, database.URL)}
}

func newPooledSite(t *testing.T) *site {
	s := newSite(t)
	s.pooledURL = pgtest.NewPgBouncerWith(t, s.address.URL(), pgtest.PreparedStatements,
		"default_pool_size = 40", "max_client_conn = 1000", "admin_users = "+pgtest.Role,
		"log_connections = 0", "log_disconnections = 0")

	config, err := pgx.ParseConfig(s.pooledURL)
	require.NoError(t, err)
	config.Database, config.DefaultQueryExecMode = "pgbouncer", pgx.QueryExecModeSimpleProtocol
	s.console, err = pgx.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = s.console.Close(context.Background()) })
	return s
}

func (s *site) startBrokers() (brokers testkit.Cluster) {
	settings := tenantledger.Settings()
	database := s.address.URL()
	if s.console != nil {
		settings = append(settings, "WAGGLE_DIRECT_URL="+database)
		database = s.pooledURL
	}

	for number := 1; number <= 3; number++ {
		m := testkit.NewMember(s.t, fmt.Sprintf("broker-%d", number), database, settings...)
		m.Build = os.Getenv("WAGGLE_TEST_RESTORE_PROGRAM")
		m.EnableKafka(s.t)
		m.EnableSQS(s.t)
		m.Launch(s.t)
		brokers = append(brokers, m)
	}
	for _, m := range brokers {
		m.AwaitListening(s.t)
	}
	return brokers
}

// interrupt runs a step that ends the server's sessions. PgBouncer is paused meanwhile, as operators do it, so that it
// keeps the brokers' connections open and hides the step from them.
func (s *site) interrupt(step func()) {
	if s.console == nil {
		step()
		return
	}

	testkit.RunSQL(s.t, s.console, "pause")
	before := s.pooledClients()
	step()
	testkit.RunSQL(s.t, s.console, "resume")

	kept := slices.DeleteFunc(s.pooledClients(), func(c string) bool { return !slices.Contains(before, c) })
	s.t.Logf("%d of %d connections to PgBouncer stayed open", len(kept), len(before))
	require.NotEmpty(s.t, kept)
}

// pooledClients identifies the brokers' connections to PgBouncer.
func (s *site) pooledClients() (clients []string) {
	rows, err := s.console.Query(s.t.Context(), "show clients")
	require.NoError(s.t, err)
	all, err := pgx.CollectRows(rows, pgx.RowToMap)
	require.NoError(s.t, err)

	for _, c := range all {
		if c["database"] == s.database.Name {
			clients = append(clients, fmt.Sprint(c["port"], c["connect_time"]))
		}
	}
	return clients
}

// superURL leads to another database of the server.
func (s *site) superURL(database string) string {
	address, err := url.Parse(s.database.SuperURL)
	require.NoError(s.t, err)
	address.Path = "/" + database
	return address.String()
}

// administer runs statements outside of the brokers' database.
func (s *site) administer(statements ...string) {
	conn := testkit.ConnectTo(s.t, s.server.SuperURL())
	for _, statement := range statements {
		testkit.RunSQL(s.t, conn, statement)
	}
	require.NoError(s.t, conn.Close(s.t.Context()))
}

// tool returns a command that runs one of PostgreSQL's programs.
func (s *site) tool(name string, arguments ...string) *exec.Cmd {
	programs, _, err := local.FindPrograms(s.t.Context())
	require.NoError(s.t, err)
	return exec.CommandContext(s.t.Context(), filepath.Join(programs, name), arguments...)
}

// cancelRivals cancels the statements that are in a deadlock with the tool. Their connections stay open.
const cancelRivals = `select pg_cancel_backend(rival.pid)
	from pg_stat_activity tool, pg_stat_activity rival
	where tool.application_name = 'tool'
	  and rival.pid = any(pg_blocking_pids(tool.pid)) and rival.wait_event_type = 'Lock'`

// runTool runs one of PostgreSQL's programs, and lets it win every deadlock. A restore locks tables in its own order,
// and PostgreSQL would often choose it as the victim.
func (s *site) runTool(name string, arguments ...string) {
	command := s.tool(name, arguments...)
	command.Env = append(os.Environ(), "PGAPPNAME=tool", "PGOPTIONS=-c deadlock_timeout=1h")
	var output bytes.Buffer
	command.Stdout, command.Stderr = &output, &output
	require.NoError(s.t, command.Start())
	exited := make(chan error, 1)
	go func() { exited <- command.Wait() }()

	conn := testkit.ConnectTo(s.t, s.server.SuperURL())
	for {
		select {
		case err := <-exited:
			require.NoError(s.t, err, "%s: %.3000s", name, &output)
			require.NoError(s.t, conn.Close(s.t.Context()))
			return
		case <-time.After(100 * time.Millisecond):
			testkit.RunSQL(s.t, conn, cancelRivals)
		}
	}
}

// runInServerFolder runs a shell script in the folder that holds the server's data directory, which is named data.
func (s *site) runInServerFolder(script string) {
	command := exec.CommandContext(s.t.Context(), "sh", "-ec", script)
	command.Dir = s.server.Dir()
	output, err := command.CombinedOutput()
	require.NoError(s.t, err, "%s", output)
}
