package conformance

import (
	"flag"
	"os"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

var (
	oddSettings = flag.Bool("odd-settings", false, "give the brokers' role many non-default settings")
	pgBouncer   = flag.Bool("pgbouncer", false, "connect the brokers' pools through PgBouncer in transaction mode")
)

// newDatabase creates the database of one cluster, as the flags describe it.
func newDatabase() (databaseURL, directURL string) {
	var database *pgtest.Database
	if *oddSettings {
		database = pgtest.New(lifetime, pgtest.AllowDeadlocks(), pgtest.Empty())
		database.SetOddSettings(lifetime)
	} else {
		database = pgtest.New(lifetime, pgtest.AllowDeadlocks(), pgtest.Empty())
	}
	if !*pgBouncer {
		return database.URL, database.URL
	}
	pgtest.RequirePreparedStatements(lifetime)
	// Backends are rotated and replaced often, so that nothing can depend on session state.
	return pgtest.NewPgBouncerWith(lifetime, database.URL, pgtest.PreparedStatements,
		"max_client_conn = 500", "server_round_robin = 1", "server_lifetime = 5"), database.URL
}

func TestSuiteUnderOddSettings(t *testing.T) {
	longtest.Require(t)
	if *urls != "" || *oddSettings {
		t.Skip("the flags already select a deployment")
	}
	run := func(t *testing.T, flags ...string) {
		output, err := exec.CommandContext(t.Context(), os.Args[0], append(flags, "-test.timeout=10m")...).CombinedOutput()
		require.NoError(t, err, "%s", output)
	}
	t.Run("direct", func(t *testing.T) { run(t, "-odd-settings") })
	t.Run("PgBouncer", func(t *testing.T) {
		pgtest.RequirePreparedStatements(t)
		run(t, "-odd-settings", "-pgbouncer")
	})
}
