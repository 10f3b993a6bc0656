package testkit

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// APIKey runs `waggle api-key` with the arguments against a finalized database, and returns what it prints: for create
// and rotate, the secret. Brokers accept keys if their settings include "--api-keys".
func APIKey(t testing.TB, database string, arguments ...string) string {
	t.Helper()
	var out bytes.Buffer
	command := append([]string{"api-key"}, arguments...)
	process := StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + database}, &out, command...)
	require.Zero(t, process.ExitCode(t, Timeout), process.Log)
	return strings.TrimSpace(out.String())
}
