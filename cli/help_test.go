package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHelpCommandMatchesHelpFlag(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"", "push", "queue", "leader", "bench", "migrate", "migrate queue down", "completion", "help"} {
		got := run(t, "", strings.Fields("help "+path)...)
		requireCode(t, ExitDone, got)
		require.Contains(t, got.stdout, "Usage: waggle "+path)
		require.Equal(t, run(t, "", strings.Fields(path+" --help")...), got)
	}
}

func TestHelpRejectsUnknownCommand(t *testing.T) {
	t.Parallel()
	want := outcome{code: ExitUsage, stderr: "waggle: unknown command \"lst\"; run `waggle queue --help` for usage\n"}
	require.Equal(t, want, run(t, "", "help", "queue", "lst"))
}

func TestVersionFlag(t *testing.T) {
	t.Parallel()
	require.Equal(t, outcome{stdout: "waggle 9.8.7\n"}, run(t, "", "--version"))
	require.Equal(t, run(t, "", "version", "--json"), run(t, "", "--version", "--json"))
	requireCode(t, ExitUsage, run(t, "", "explain", "--version"))
}
