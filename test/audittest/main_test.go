package audittest

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/audittrail"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

const (
	jwtSecret = "a-secret-of-more-than-thirty-two-bytes"
	// private is in every payload, and must be in no entry.
	private = "confidential"
	outbox  = "outboxes: {shop: {table: public.outbox}}\n"
)

// fixture is a broker with every listener, and a reader of its trail.
type fixture struct {
	broker   *testkit.Member
	database string
	conn     *pgx.Conn
	// operator may do everything, and admin is confined to the default tenant.
	operator, admin string
	client          *client.Client
	seen            map[uuid.UUID]bool
}

func TestEveryChangeIsAudited(t *testing.T) {
	t.Parallel()
	f := newFixture(t)

	t.Run("Kafka", f.testKafka)
	t.Run("SQS", f.testSQS)
	t.Run("HTTP", f.testHTTP)
	t.Run("the dashboard", f.testDashboard)
	t.Run("readers", f.testReaders)
	t.Run("commands", f.testCommands)

	var table string
	require.NoError(t, f.conn.QueryRow(t.Context(), "select json_agg(e)::text from waggle.audit_entry e").Scan(&table))
	for _, secret := range []string{private, f.operator, f.admin, "wgk_"} {
		require.NotContains(t, table, secret)
		require.NotContains(t, f.broker.Log.String(), secret)
	}
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{
		database: pgtest.New(t, pgtest.Finalized()).URL,
		operator: testkit.SignToken(t, jwtSecret, "admin", "*"),
		admin:    testkit.SignToken(t, jwtSecret, "admin", broker.DefaultTenant.String()),
		seen:     map[uuid.UUID]bool{},
	}
	f.conn = testkit.ConnectTo(t, f.database)
	testkit.RunSQL(t, f.conn, run(t, nil, "outbox", "ddl"))

	f.broker = testkit.NewMember(t, "one", f.database, "--api-keys",
		"WAGGLE_JWT_ENABLED=true", "WAGGLE_JWT_SECRET="+jwtSecret, "WAGGLE_JWT_TENANT_CLAIM=tenant",
		"WAGGLE_SPOOL_DIR="+t.TempDir(), "AWS_EC2_METADATA_DISABLED=true", testkit.ConnectorsFile(t, outbox))
	f.broker.EnableKafka(t)
	f.broker.EnableSQS(t)
	f.broker.Launch(t)
	f.broker.AwaitListening(t)
	f.client = f.clientOf(t, f.operator)
	return f
}

func (f *fixture) clientOf(t *testing.T, token string) *client.Client {
	return testkit.NewClientOf(t, client.Config{URLs: []string{f.broker.URL}, Token: token})
}

// run returns the standard output of a command that succeeds.
func run(t *testing.T, environ []string, arguments ...string) string {
	t.Helper()
	var out bytes.Buffer
	process := testkit.StartProcess(t, environ, &out, arguments...)
	require.Zero(t, process.ExitCode(t, testkit.Timeout), process.Log.String())
	return out.String()
}

// fresh returns the entries since the last call, oldest first.
func (f *fixture) fresh(t *testing.T) (entries []client.AuditEntry) {
	t.Helper()
	page, err := f.client.Audit(t.Context(), client.AuditQuery{Limit: 10})
	require.NoError(t, err)

	for _, entry := range slices.Backward(page.Rows) {
		if !f.seen[entry.ID] {
			f.seen[entry.ID] = true
			entries = append(entries, entry)
		}
	}
	return entries
}

// expect checks the fresh entries, in the table and the log. The regular expression must match all of them, each as
// "ACTION QUEUE/TARGET DESCRIPTION" and joined by "; ".
func (f *fixture) expect(t *testing.T, via, pattern string) {
	t.Helper()
	var lines []string
	for _, e := range f.fresh(t) {
		line := fmt.Sprintf("%s %s/%s %s", e.Action, e.Queue, e.Target, audittrail.Describe(e))
		lines = append(lines, strings.TrimSpace(line))
		assert.Equal(t, via, e.Via)
		if via == "database" || via == "signal" {
			continue
		}

		assert.Equal(t, "test 127.0.0.1 done", e.Subject+" "+e.Address+" "+e.Outcome)
		assert.Contains(t, f.broker.Log.Await(t, e.ID.String()), `"msg":"audit"`)
		assert.Equal(t, 1, strings.Count(f.broker.Log.String(), e.ID.String()))
	}
	assert.Regexp(t, "^"+pattern+"$", strings.Join(lines, "; "))
}

// requireClassified fails for a request that is neither audited nor exempt.
func requireClassified(t *testing.T, served, audited, exempt []string) {
	t.Helper()
	slices.Sort(audited)
	require.ElementsMatch(t, served, slices.Concat(slices.Compact(audited), exempt),
		"add a case for an administrative request, and list any other as exempt")
}
