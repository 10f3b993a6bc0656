package testkit

import (
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/local"
	"waggle/pg/pgtest"
)

// Dump runs pg_dump. The result restores that dump over a database in one transaction, which suits running brokers.
func Dump(t testing.TB, from *pgtest.Database) (restore func(over *pgtest.Database)) {
	t.Helper()
	programs, _, err := local.FindPrograms(t.Context())
	require.NoError(t, err)
	run := func(name string, arguments ...string) {
		output, err := exec.CommandContext(t.Context(), filepath.Join(programs, name), arguments...).CombinedOutput()
		require.NoError(t, err, "%s: %s", name, output)
	}

	script := filepath.Join(t.TempDir(), "waggle.sql")
	run("pg_dump", "--schema=waggle", "--clean", "--no-sync", "--file", script, from.SuperURL)
	return func(over *pgtest.Database) {
		run("psql", "--no-psqlrc", "--quiet", "--single-transaction", "--set", "ON_ERROR_STOP=1",
			"--command", "lock table waggle.schema_step", "--file", script, over.SuperURL)
	}
}
