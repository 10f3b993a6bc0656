package guards_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

const (
	typeScriptClient = "clients/typescript"
	pythonClient     = "clients/python"

	// clientTestTimeout ends a test that a change has made wait for ever. That counts as a failure.
	clientTestTimeout = 45 * time.Second
)

func TestEveryClientChangeIsCaught(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_GUARDS") == "" {
		t.Skip("each change needs its own run: make test-client-guards")
	}

	var baselines results
	forEachChange(t, change.isInClient, func(t *testing.T, c change) {
		folder := c.copyClient(t)
		err := baselines.once(c.Test, func() error {
			if passed, output := c.runClientTest(t, folder); !passed {
				return errors.New(output)
			}
			return nil
		})
		require.NoError(t, err, "the test must pass without the change")

		changed := filepath.Join(folder, strings.TrimPrefix(c.File, c.Package))
		require.NoError(t, os.WriteFile(changed, []byte(c.apply(t)), 0o600))
		c.buildClient(t, folder, changed)

		passed, output := c.runClientTest(t, folder)
		require.False(t, passed, "%s must fail with the change:\n%s", c.Test, output)
		logFailure(t, output)
	})
}

func (c change) isInClient() bool { return c.Package == typeScriptClient || c.Package == pythonClient }

func (c change) clientTestExists(t *testing.T) bool {
	file, name, _ := strings.Cut(c.Test, "::")
	source := readFile(t, testkit.Path(t, c.Package+"/"+file))
	if c.Package == pythonClient {
		function, _, _ := strings.Cut(name, "[")
		return strings.Contains(source, "def "+function+"(")
	}
	return strings.Contains(source, name)
}

// copyClient returns a copy of the client's folder, which shares the installed npm packages.
func (c change) copyClient(t *testing.T) string {
	original := testkit.Path(t, c.Package)
	entries, err := os.ReadDir(original)
	require.NoError(t, err)

	folder := t.TempDir()
	for _, entry := range entries {
		from := filepath.Join(original, entry.Name())
		to := filepath.Join(folder, entry.Name())
		switch {
		case strings.HasPrefix(entry.Name(), "."): // caches
		case entry.Name() == "node_modules":
			require.NoError(t, os.Symlink(from, to))
		case entry.IsDir():
			require.NoError(t, os.CopyFS(to, os.DirFS(from)))
		default:
			require.NoError(t, os.WriteFile(to, []byte(readFile(t, from)), 0o600))
		}
	}
	return folder
}

// buildClient fails if the changed file has a syntax error. Type errors are allowed: a removed check often leaves one.
func (c change) buildClient(t *testing.T, folder, changed string) {
	var command *exec.Cmd
	switch filepath.Ext(changed) {
	case ".ts":
		command = exec.CommandContext(t.Context(), filepath.Join(folder, "node_modules/.bin/tsc"), "--noCheck")
	case ".py":
		command = exec.CommandContext(t.Context(), python(t), "-m", "ast", changed)
	default:
		return
	}

	command.Dir = folder
	output, err := command.CombinedOutput()
	require.NoError(t, err, "the change is not valid:\n%s", output)
}

// runClientTest reports whether the test ran and passed.
func (c change) runClientTest(t *testing.T, folder string) (passed bool, output string) {
	ctx, cancel := context.WithTimeout(t.Context(), clientTestTimeout)
	defer cancel()

	command := exec.CommandContext(ctx, python(t), "-B", "-m", "pytest", "-q", "-x", c.Test)
	success := regexp.MustCompile(`\d+ passed`)
	if c.Package == typeScriptClient {
		file, name, _ := strings.Cut(c.Test, "::")
		pattern := regexp.QuoteMeta(name)
		command = exec.CommandContext(ctx, "node", "--test-reporter=tap", "--test-name-pattern="+pattern, file)
		success = regexp.MustCompile(`(?m)^# pass [1-9]`)
	}
	command.Dir = folder
	command.WaitDelay = time.Second

	text, err := command.CombinedOutput()
	return err == nil && success.Match(text), string(text)
}

func python(t *testing.T) string { return testkit.Path(t, "bin/clients/current/bin/python") }
