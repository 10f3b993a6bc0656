package repotest_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// commandTimeout is generous, because a command may have to compile the SDK or install packages.
const commandTimeout = 5 * time.Minute

// transcriptStep is a command of a console block, and the lines that the page shows after it.
type transcriptStep struct {
	command string
	output  []string
	// interrupted is set if the page shows ^C after the output.
	interrupted bool
}

func parseTranscript(t *testing.T, block string) []transcriptStep {
	t.Helper()
	require.True(t, strings.HasPrefix(block, "$ "), "a console block must begin with a command:\n%s", block)

	var steps []transcriptStep
	for line := range strings.Lines(block) {
		line = strings.TrimSuffix(line, "\n")
		command, isCommand := strings.CutPrefix(line, "$ ")
		last := len(steps) - 1
		switch {
		case isCommand:
			steps = append(steps, transcriptStep{command: command})
		case line == "^C":
			steps[last].interrupted = true
		default:
			steps[last].output = append(steps[last].output, line)
		}
	}
	return steps
}

// volatileOutput matches what differs between runs: times, measured durations and UUIDs.
var volatileOutput = regexp.MustCompile(
	`\d{4}-\d\d-\d\d[T ][\d:]+|\d+\.\d\ds|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`,
)

func maskVolatile(lines []string) []string {
	var masked []string
	for _, line := range lines {
		masked = append(masked, volatileOutput.ReplaceAllString(line, "*"))
	}
	return masked
}

// changesShell matches cd, export and the definition of a function.
var changesShell = regexp.MustCompile(`^(cd|export|\w+\(\)) `)

// terminals are a reader's two terminals: one runs `make up`, and the other runs all other commands.
type terminals struct {
	t *testing.T
	// clone stands in for the reader's. It holds bin/waggle and .waggle, and both terminals start there.
	clone string
	// state holds the commands that match changesShell. Each command has its own shell, which repeats them first.
	state string

	brokerURL string
}

func newTerminals(t *testing.T) *terminals {
	t.Helper()
	program, err := os.Executable()
	require.NoError(t, err)

	clone := filepath.Join(t.TempDir(), "waggle")
	require.NoError(t, os.MkdirAll(filepath.Join(clone, "bin"), 0o700))
	script := fmt.Sprintf("#!/bin/sh\n%s=1 exec %q \"$@\"\n", asProgram, program)
	require.NoError(t, os.WriteFile(filepath.Join(clone, "bin", "waggle"), []byte(script), 0o700))

	return &terminals{t: t, clone: clone}
}

// makeUp does what `make up` does after its build, on free ports.
func (ts *terminals) makeUp() {
	t := ts.t
	t.Helper()

	dev := exec.Command(filepath.Join(ts.clone, "bin", "waggle"), "dev", "--port", "0")
	dev.Dir = ts.clone
	dev.Env = cleanEnvironment()
	dev.Stderr = t.Output()
	out, err := dev.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, dev.Start())

	t.Cleanup(func() {
		_ = dev.Process.Signal(os.Interrupt)
		_, _ = io.Copy(io.Discard, out)
		require.NoError(t, dev.Wait())
	})

	first, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err)
	require.Regexp(t, "^ready", first)

	var cluster struct{ Brokers []struct{ HTTP string } }
	description := readFile(t, filepath.Join(ts.clone, ".waggle", "cluster.json"))
	require.NoError(t, json.Unmarshal([]byte(description), &cluster))
	ts.brokerURL = cluster.Brokers[0].HTTP
}

// check runs a step, compares its output with the page's, and returns the output. The lines of an interrupted command
// come from concurrent handlers, so they may have any order.
func (ts *terminals) check(step transcriptStep) []string {
	t := ts.t
	t.Helper()

	output, err := ts.run(step)
	want, got := maskVolatile(step.output), maskVolatile(output)
	if step.interrupted {
		require.ElementsMatch(t, want, got, step.command)
		return output
	}

	require.Equal(t, want, got, step.command)
	showsError := len(want) > 0 && strings.HasPrefix(want[0], "ERROR")
	require.Equal(t, showsError, err != nil, "%s: %v", step.command, err)

	if changesShell.MatchString(step.command) {
		ts.state += step.command + "\n"
	}
	return output
}

// run returns a command's output and how it ended. It presses Ctrl-C, if the page does, after as many lines as the
// page shows.
func (ts *terminals) run(step transcriptStep) ([]string, error) {
	t := ts.t
	t.Helper()
	require.NotEmpty(t, ts.brokerURL, "the page must start brokers before %s", step.command)

	ctx, cancel := context.WithTimeout(t.Context(), commandTimeout)
	defer cancel()

	script := strings.ReplaceAll(ts.state+step.command, "http://127.0.0.1:6632", ts.brokerURL)
	shell := exec.CommandContext(ctx, "sh", "-euc", script)
	shell.Dir = ts.clone
	// Linking is faster without debug information.
	shell.Env = append(cleanEnvironment(), "WAGGLE_URL="+ts.brokerURL,
		"GOFLAGS="+os.Getenv("GOFLAGS")+" -ldflags=-w -buildvcs=false")
	// Python would buffer its output, because a pipe is not a terminal.
	shell.Env = append(shell.Env, "PYTHONUNBUFFERED=1")
	shell.Env = append(shell.Env, "PIP_DISABLE_PIP_VERSION_CHECK=1", "npm_config_update_notifier=false")
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }

	out, err := shell.StdoutPipe()
	require.NoError(t, err)
	shell.Stderr = shell.Stdout
	require.NoError(t, shell.Start())

	var output []string
	lines := bufio.NewScanner(out)
	for lines.Scan() {
		output = append(output, lines.Text())
		if step.interrupted && len(output) == len(step.output) {
			// A command that has failed is already gone, and its output shows why.
			_ = syscall.Kill(-shell.Process.Pid, syscall.SIGINT)
		}
	}

	err = shell.Wait()
	require.NoError(t, ctx.Err(), "%s printed %q", step.command, output)
	return output, err
}

// linesWithPrefix keeps the order of the lines.
func linesWithPrefix(lines []string, prefix string) []string {
	return slices.DeleteFunc(slices.Clone(lines), func(line string) bool { return !strings.HasPrefix(line, prefix) })
}
