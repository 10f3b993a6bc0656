package outbox_test

import (
	"context"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/feature/connector"
	"waggle/feature/outbox"
	"waggle/feature/outbox/store"
	"waggle/internal/storage/usertable"
	tables "waggle/internal/storage/usertable/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

const (
	builtInTable = "waggle.outbox"
	ownTable     = "outbox"
)

// fixture is a relay that polls only when the test says so. Its tenant is not the default one.
type fixture struct {
	*testing.T
	plane *featuretest.Plane
	conn  *pgx.Conn
	table string
	relay *outbox.Relay
	term  outbox.Term
	step  func(context.Context) (int, error)
}

func newFixture(t *testing.T, table string, options ...pgtest.Option) *fixture {
	plane := featuretest.New(t, options...)
	f := &fixture{T: t, plane: plane, conn: testkit.ConnectTo(t, plane.URL), table: table}
	f.relay = &outbox.Relay{
		Name:   "app",
		Table:  store.Table{DB: plane.Env.DB},
		Env:    plane.Env,
		Config: connector.Outbox{Tenant: uuid.New()},
	}

	if table == ownTable {
		f.useTable(table, plane.URL)
		f.exec(f.relay.Table.Own.DDL())
	}

	f.newTerm()
	return f
}

// useTable points the relay at an application's table.
func (f *fixture) useTable(name, url string) {
	described, err := usertable.New(usertable.Outbox, name, nil)
	require.NoError(f, err)
	f.table = name
	f.relay.Table.Own, err = tables.Open(described, func() string { return url })
	require.NoError(f, err)
	f.Cleanup(f.relay.Table.Own.Pool.Close)
}

// forEachTable runs a parallel subtest for the built-in table and one for an application's table.
func forEachTable(t *testing.T, test func(*testing.T, *fixture)) {
	for _, table := range []string{builtInTable, ownTable} {
		t.Run(table, func(t *testing.T) {
			t.Parallel()
			test(t, newFixture(t, table))
		})
	}
}

func (f *fixture) newTerm() {
	f.term = f.relay.NewTerm()
	f.step = f.term.Step
}

// exec runs a statement in which $table stands for the outbox table.
func (f *fixture) exec(statement string, args ...any) {
	f.Helper()
	testkit.RunSQL(f, f.conn, strings.ReplaceAll(statement, "$table", f.table), args...)
}

// insert adds rows with the topic "q" and the key "k".
func (f *fixture) insert(payloads ...string) {
	f.Helper()
	for _, payload := range payloads {
		f.exec(`insert into $table (topic, key, payload) values ('q', 'k', $1::text::json)`, payload)
	}
}

// poll polls once, and consumes what the queue "q" then holds.
func (f *fixture) poll() []string {
	f.Helper()
	_, err := f.step(f.Context())
	require.NoError(f, err)
	return f.plane.Consume(f, f.relay.Config.Tenant, "q")
}

// states lists the states of an application's table in sequence order.
func (f *fixture) states() (states string) {
	f.Helper()
	const query = `select coalesce(string_agg(state, ' ' order by sequence), '') from outbox`
	require.NoError(f, f.conn.QueryRow(f.Context(), query).Scan(&states))
	return states
}
