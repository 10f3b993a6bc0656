package repotest_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// systemd counts SIGHUP, SIGINT, SIGTERM and SIGPIPE as clean exits, which only Restart=always covers with failures.
func TestTheSystemdUnitRestartsAfterAnySignal(t *testing.T) {
	t.Parallel()
	unit, err := os.ReadFile("deploy/systemd/waggle.service")
	require.NoError(t, err)

	lines := strings.Split(string(unit), "\n")
	require.Contains(t, lines, "Restart=always")
	require.Contains(t, lines, "RestartPreventExitStatus=2 3", "invalid settings must not cause a restart loop")
}
