package pgtest

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/namespace"
	"waggle/pg/schema"
)

// Database is one test's own database.
type Database struct {
	// URL leads to it as an ordinary role that owns it, as a broker's would.
	URL string
	// SuperURL leads to it as the superuser.
	SuperURL string
	// Name of the database.
	Name string
}

// Role is the ordinary role of all test databases.
const Role = "waggle_test"

// Option changes what New makes.
type Option func(*options)

type options struct {
	empty     bool
	finalized bool
	deadlocks bool
	server    *Server
	schema    string
}

// reusable reports whether the database may pass from one test to the next.
func (o options) reusable() bool { return !o.empty && o.server == nil }

// Empty leaves the schema out.
func Empty() Option { return func(o *options) { o.empty = true } }

// Finalized applies the steps that raise the floor too.
func Finalized() Option { return func(o *options) { o.finalized = true } }

// AllowDeadlocks is for the test of a deadlock. Otherwise one that happened in the database fails the test.
func AllowDeadlocks() Option { return func(o *options) { o.deadlocks = true } }

// On makes the database on a dedicated server instead of the shared one.
func On(server *Server) Option { return func(o *options) { o.server = server } }

// New returns a database whose schema is upgraded but not finalized. When the test ends, its sessions are terminated
// and its URLs stop working.
func New(t testing.TB, chosen ...Option) *Database {
	t.Helper()
	o := options{schema: os.Getenv(schemaVariable)}
	for _, option := range chosen {
		option(&o)
	}
	inSchema, err := namespace.Parse(o.schema)
	require.NoError(t, err, "schema name")
	adminURL := ""
	if o.server != nil {
		adminURL = o.server.SuperURL()
	} else {
		adminURL = sharedURL(t)
	}
	admin := connect(t, adminURL)
	defer admin.Close(context.Background())
	require.NoError(t, ensureRole(t.Context(), admin), "create role")
	template := "template0"
	if !o.empty {
		template, err = ensureTemplate(t.Context(), admin, adminURL, o.finalized, inSchema)
		require.NoError(t, err, "prepare template database")
	}
	name := databaseName(t.Name())
	if !o.reusable() || !takeSpare(t, admin, name, template) {
		createDatabase(t, admin, name, template)
	}
	db := &Database{Name: name, SuperURL: withDatabase(adminURL, name), URL: asRole(withDatabase(adminURL, name))}
	db.URL, db.SuperURL = inSchema.InURL(db.URL), inSchema.InURL(db.SuperURL)

	const identify = "select oid, clock_timestamp() from pg_database where datname = $1"
	var taken checkout
	require.NoError(t, admin.QueryRow(t.Context(), identify, name).Scan(&taken.oid, &taken.at), "find test database")
	t.Cleanup(func() { db.release(t, adminURL, template, taken, o) })
	return db
}

// Finalize applies the steps that raise the floor, as if no older build were left.
func (d *Database) Finalize(t testing.TB) {
	t.Helper()
	require.NoError(t, finalize(t.Context(), d.URL), "finalize")
}

// Migrate applies the schema of this build, for databases that were made Empty.
func (d *Database) Migrate(t testing.TB) {
	t.Helper()
	_, err := schema.Apply(t.Context(), d.URL, schema.Options{Build: "test"})
	require.NoError(t, err, "apply schema")
}

// release checks for deadlocks, and then resets the database for another test or drops it.
func (d *Database) release(t testing.TB, adminURL, template string, taken checkout, o options) {
	ctx, cancel := context.WithTimeout(context.Background(), resetTimeout+time.Minute)
	defer cancel()
	admin, err := pgx.Connect(ctx, adminURL)
	if err != nil && o.server != nil {
		return // the test left its server stopped
	}
	require.NoError(t, err, "connect to drop the test database")
	defer admin.Close(ctx)
	// A session reports its deadlocks when it ends, at the latest.
	require.NoError(t, endSessions(ctx, admin, d.Name), "terminate test sessions")
	if !o.deadlocks {
		var deadlocks int
		err := admin.QueryRow(ctx, "select deadlocks from pg_stat_database where datname = $1", d.Name).Scan(&deadlocks)
		require.NoError(t, err, "read deadlock count")
		if deadlocks > 0 {
			t.Errorf("%d deadlocks (40P01) occurred in the test database; see the server log for the statements", deadlocks)
		}
	}

	if o.reusable() {
		err := makeSpare(ctx, admin, adminURL, d.Name, template, taken)
		if err == nil {
			return
		}
		if !errors.Is(err, errChanged) {
			t.Logf("the test database is not reused: %v", err)
		}
	}
	for _, name := range []string{d.Name, resettingName(d.Name)} {
		_, err = admin.Exec(ctx, "drop database if exists "+quote(name)+" with (force)")
		require.NoError(t, err, "drop the test database")
	}
}

func connect(t testing.TB, url string) *pgx.Conn {
	t.Helper()
	conn, err := Connect(t.Context(), url)
	require.NoError(t, err, "connect to the test server")
	return conn
}

func createDatabase(t testing.TB, admin *pgx.Conn, name, template string) {
	t.Helper()
	// Copying the files takes less CPU than the default, which writes each page to the WAL.
	const create = "create database %s template %s owner %s strategy file_copy"
	_, err := admin.Exec(t.Context(), fmt.Sprintf(create, quote(name), quote(template), Role))
	require.NoError(t, err, "create test database")
}

// databaseName is readable in a list of sessions, and within the 63 bytes of a name.
func databaseName(test string) string {
	readable := strings.Map(func(r rune) rune {
		if r == '_' || '0' <= r && r <= '9' || 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' {
			return r
		}
		return '_'
	}, test)
	return strings.ToLower(readable[:min(len(readable), 40)] + "_" + rand.Text()[:12])
}

var templateMu sync.Mutex // lets one test of this binary at a time look for the template; others then find it

// ensureTemplate returns a database that holds the schema of this build. It is made under another name and renamed when it
// is complete, by whichever binary is first; its name carries a hash of the steps, so that work trees with different steps
// share a server.
func ensureTemplate(
	ctx context.Context, admin *pgx.Conn, adminURL string, finalized bool, inSchema namespace.Name,
) (string, error) {
	templateMu.Lock()
	defer templateMu.Unlock()
	name := "waggle_template_" + stepsHash(inSchema)
	if finalized {
		name += "_finalized"
	}
	exists := func() (found bool, err error) {
		err = admin.QueryRow(ctx, "select exists (select from pg_database where datname = $1)", name).Scan(&found)
		return found, err
	}
	if found, err := exists(); found || err != nil {
		return name, err
	}
	if _, err := admin.Exec(ctx, "select pg_advisory_lock(1)"); err != nil {
		return "", fmt.Errorf("lock template: %w", err)
	}
	defer func() { _, _ = admin.Exec(ctx, "select pg_advisory_unlock(1)") }()
	if found, err := exists(); found || err != nil {
		return name, err
	}
	return name, makeTemplate(ctx, admin, adminURL, name, finalized, inSchema)
}

func makeTemplate(
	ctx context.Context, admin *pgx.Conn, adminURL, name string, finalized bool, inSchema namespace.Name,
) error {
	draft := name + "_draft"
	for _, statement := range []string{
		"drop database if exists " + quote(draft) + " with (force)",
		"create database " + quote(draft) + " template template0 owner " + Role,
	} {
		if _, err := admin.Exec(ctx, statement); err != nil {
			return fmt.Errorf("create template: %w", err)
		}
	}
	apply := applyUnfinalized
	if finalized {
		apply = applyFinalized
	}
	if err := apply(ctx, inSchema.InURL(asRole(withDatabase(adminURL, draft)))); err != nil {
		return fmt.Errorf("apply schema to template: %w", err)
	}
	if err := storeResetPlan(ctx, adminURL, draft); err != nil {
		return fmt.Errorf("store reset plan: %w", err)
	}
	// The session that applied the schema may be a moment from gone, and a database in use is not renamed.
	if _, err := admin.Exec(ctx, "alter database "+quote(draft)+" allow_connections false"); err != nil {
		return fmt.Errorf("close template: %w", err)
	}
	if err := endSessions(ctx, admin, draft); err != nil {
		return fmt.Errorf("terminate template sessions: %w", err)
	}
	if err := rename(ctx, admin, draft, name); err != nil {
		return fmt.Errorf("rename template: %w", err)
	}
	return nil
}

// applyUnfinalized creates the first schema version and upgrades it, because a schema created in one call is finalized.
func applyUnfinalized(ctx context.Context, url string) error {
	if _, err := schema.Apply(ctx, url, schema.Options{Build: "test", Steps: schema.Steps()[:1]}); err != nil {
		return err
	}
	_, err := schema.Apply(ctx, url, schema.Options{Build: "test"})
	return err
}

// applyFinalized leaves the history of an upgrade, like Finalize.
func applyFinalized(ctx context.Context, url string) error {
	if err := applyUnfinalized(ctx, url); err != nil {
		return err
	}
	return finalize(ctx, url)
}

func finalize(ctx context.Context, url string) error {
	m, err := schema.OpenMigration(ctx, url, schema.Options{Build: "test"})
	if err != nil {
		return fmt.Errorf("open migration: %w", err)
	}
	defer m.Close(context.Background())

	_, err = m.Finalize(ctx, 0, false)
	return err
}

func stepsHash(inSchema namespace.Name) string {
	h := sha256.New()
	_, _ = fmt.Fprintln(h, planResetSQL) // the template holds its result
	for _, step := range schema.Steps() {
		fmt.Fprintln(h, step.File, step.Scope, step.RaisesFloor)
		for _, statement := range step.Statements {
			_, _ = fmt.Fprintln(h, inSchema.SQL(statement.Text))
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:8])
}

func quote(name string) string { return pgx.Identifier{name}.Sanitize() }

func withDatabase(address, database string) string {
	return edit(address, func(u *url.URL) { u.Path = "/" + database })
}

func asRole(address string) string {
	return edit(address, func(u *url.URL) { u.User = url.UserPassword(Role, Role) })
}

func edit(address string, change func(*url.URL)) string {
	u, err := url.Parse(address)
	if err != nil {
		panic(err) // we made it
	}
	change(u)
	return u.String()
}
