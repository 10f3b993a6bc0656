package guards_test

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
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

// quickBuild halves the time of a build, which is most of what a change costs. It leaves out optimization and debug
// information, and lets the compiler and linker collect garbage less often.
const quickBuild = `'-gcflags=waggle/...=-N -l -dwarf=false' '-ldflags=-s -w' '-toolexec=env GOGC=800'`

// invalidChange matches the failures of a change that does not compile, or whose SQL is rejected before it runs.
var invalidChange = regexp.MustCompile(`build the program|` +
	`SQLSTATE (42[6-9P]\w\w|22P02|08P01|0A000)|expected \d+ arguments|mismatched param and argument count`)

func TestEveryChangeIsCaught(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_GUARDS") == "" {
		t.Skip("each change needs its own build: make test-guards")
	}

	folder := t.TempDir()
	var builds, baselines results
	inGo := func(c change) bool { return !c.isInClient() }

	forEachChange(t, inGo, func(t *testing.T, c change) {
		unchanged := filepath.Join(folder, c.Package, "unchanged.test")
		require.NoError(t, builds.once(c.Package, func() error { return c.buildTests(t, unchanged, "") }))

		err := baselines.once(c.Package+" "+c.Test, func() error {
			if output := c.runTest(t, unchanged, ""); !c.ended(output, "PASS") {
				return errors.New(output)
			}
			return nil
		})
		require.NoError(t, err, "the test must pass without the change")

		overlay := "-overlay=" + c.writeOverlay(t)
		changed := filepath.Join(t.TempDir(), "changed.test")
		require.NoError(t, c.buildTests(t, changed, overlay), "the change is not valid")

		output := c.runTest(t, changed, overlay)
		require.Empty(t, invalidChange.FindString(output), "the change is not valid:\n%s", output)
		require.True(t, c.ended(output, "FAIL"), "%s must fail with the change:\n%s", c.Test, output)
		logFailure(t, output)
	})
}

// failureLine matches the first line of a failure from testify, a panic, pytest or Node.js.
var failureLine = regexp.MustCompile(`(?m)^\s*(Error Trace:|panic:|E  |error:).*`)

// logFailure shows how a change was caught. On a loaded machine, a test may have failed for another reason.
func logFailure(t *testing.T, output string) {
	t.Helper()
	line := strings.TrimSpace(failureLine.FindString(output))
	t.Logf("caught: %.200s", cmp.Or(line, "a timeout, or a failure without an assertion"))
}

// writeOverlay returns the path of a file for the go command's -overlay flag.
func (c change) writeOverlay(t *testing.T) string {
	folder := t.TempDir()
	changed := filepath.Join(folder, filepath.Base(c.File))
	require.NoError(t, os.WriteFile(changed, []byte(c.apply(t)), 0o600))

	overlay, err := json.Marshal(struct{ Replace map[string]string }{
		Replace: map[string]string{testkit.Path(t, c.File): changed},
	})
	require.NoError(t, err)
	path := filepath.Join(folder, "overlay.json")
	require.NoError(t, os.WriteFile(path, overlay, 0o600))
	return path
}

// buildEnvironment passes the flags in GOFLAGS, so that they also apply to the broker program that a test builds.
func buildEnvironment(flag string) []string {
	return append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" "+quickBuild+" "+flag)
}

// buildTests writes the package's test binary.
func (c change) buildTests(t *testing.T, binary, flag string) error {
	command := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", binary)
	command.Dir = testkit.Path(t, c.Package)
	command.Env = buildEnvironment(flag)

	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("build the tests of %s: %w\n%s", c.Package, err, output)
	}
	return nil
}

func (c change) runTest(t *testing.T, binary, flag string) string {
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(c.Test), "/", "$/^") + "$"
	command := exec.CommandContext(t.Context(), binary, "-test.v", "-test.timeout=5m", "-test.run", pattern)
	command.Dir = testkit.Path(t, c.Package)
	command.Env = append(buildEnvironment(flag), "WAGGLE_TEST_LONG=1")
	command.Env = append(command.Env, "RAPID_NOFAILFILE=true") // a property test would save its failure in the source

	command.WaitDelay = time.Second // a test that panics can leave a child process with its output open

	output, _ := command.CombinedOutput() // callers read the result from the output
	return string(output)
}

func (c change) ended(output, result string) bool {
	return strings.Contains(output, "--- "+result+": "+c.Test+" (")
}
