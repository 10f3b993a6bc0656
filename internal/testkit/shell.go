package testkit

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/pg/pgtest"
)

// Shell runs CLI commands against one broker.
type Shell struct {
	*testing.T
	URL, Dir string
	// Discovers lets commands use the other brokers of the cluster.
	Discovers bool
}

// NewShell marks the test as parallel and starts a broker on a new database.
func NewShell(t *testing.T) Shell {
	t.Parallel()
	s := Shell{T: t, Dir: t.TempDir()}
	// The broker starts only if it ignores the byte order mark.
	s.Write("url", "\ufeff"+pgtest.New(t, pgtest.Empty()).URL+"\r\n")
	s.URL = StartCluster(t, "", 1, "WAGGLE_DATABASE_URL_FILE="+filepath.Join(s.Dir, "url"))[0].URL
	return s
}

// Write creates a file in the working directory.
func (s Shell) Write(name, content string) {
	require.NoError(s, os.WriteFile(filepath.Join(s.Dir, name), []byte(content), 0o600))
}

// Run checks the exit code and returns all output.
func (s Shell) Run(exit int, stdin, arguments string) string {
	s.Helper()
	command := s.command(stdin, arguments)
	output, _ := command.CombinedOutput()
	require.Equal(s, exit, command.ProcessState.ExitCode(), "%s: %s", arguments, output)
	return string(output)
}

// Stdout requires success and returns only the standard output, as a pipe would pass it on.
func (s Shell) Stdout(arguments string) string {
	s.Helper()
	var notices strings.Builder
	command := s.command("", arguments)
	command.Stderr = &notices
	output, err := command.Output()
	require.NoError(s, err, "%s: %s", arguments, &notices)
	return string(output)
}

func (s Shell) command(stdin, arguments string) *exec.Cmd {
	command := exec.CommandContext(s.Context(), Program(s), strings.Fields(arguments)...)
	command.Dir, command.Env, command.Stdin = s.Dir, []string{"WAGGLE_URL=" + s.URL}, strings.NewReader(stdin)
	command.Env = append(command.Env, "WAGGLE_NO_DISCOVERY="+strconv.FormatBool(!s.Discovers))
	return command
}
