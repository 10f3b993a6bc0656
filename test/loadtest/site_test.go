package loadtest_test

import (
	"bytes"
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

var otherProgram = flag.String("program", "", "the waggle executable to measure; the default is this checkout's")

func TestMain(m *testing.M) { testkit.Main(m) }

func program(b *testing.B) string {
	if *otherProgram != "" {
		return *otherProgram
	}
	return testkit.Program(b)
}

// startBroker starts a broker that serves all protocols.
func startBroker(b *testing.B, database string, settings ...string) *testkit.Member {
	m := testkit.NewMember(b, "broker", database, settings...)
	m.Build = program(b)
	m.EnableKafka(b)
	m.EnableSQS(b)
	m.Restart(b)
	return m
}

// createKey returns the secret of a new API key.
func createKey(b *testing.B, database, tenant, name string) string {
	var out bytes.Buffer
	process := testkit.StartProgram(b, program(b), []string{"WAGGLE_DATABASE_URL=" + database}, &out,
		"api-key", "create", name, "--role", "admin", "--tenant", tenant)
	require.Zero(b, process.ExitCode(b, testkit.Timeout), process.Log)
	return strings.TrimSpace(out.String())
}
