package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"waggle/test/runner/suites"
)

// resultsFolder holds the events of the last run of each suite.
const resultsFolder = "bin/test-results"

// runner runs suites in one checkout.
type runner struct {
	root          string
	goCommand     string
	toolsModule   string   // the go.mod that pins gotestsum
	compilerFlags string   // those in GOFLAGS, which the flags for the race detector replace and must repeat
	testFlags     []string // the user's, for each `go test`
	packages      packageList
	output        io.Writer
}

// outcome is the result of one suite.
type outcome struct {
	name    string
	elapsed time.Duration
	// problems names the failed tests, packages and commands. The suite has passed if it is empty.
	problems []string
	// testRuns counts the runs of `go test`.
	testRuns int
	tally
}

// runAll goes on after a failure, but not after an interrupt.
func (r *runner) runAll(ctx context.Context, chosen []suites.Suite) []outcome {
	var outcomes []outcome
	for _, suite := range chosen {
		result := outcome{name: suite.Name}
		started := time.Now()
		if err := r.runSuite(ctx, suite, &result); err != nil {
			result.problems = append(result.problems, err.Error())
		}
		if result.isEmpty() && result.slow == 0 && len(result.problems) == 0 {
			result.problems = []string{"no test ran; check ONLY and ARGS, and why any tests above were skipped"}
		}
		result.elapsed = time.Since(started)
		outcomes = append(outcomes, result)
	}
	return outcomes
}

// runSuite returns an error if the suite could not run to its end.
func (r *runner) runSuite(ctx context.Context, suite suites.Suite, result *outcome) error {
	interrupted := errors.New("interrupted")
	if ctx.Err() != nil {
		return interrupted
	}
	_, _ = fmt.Fprintf(r.output, "\n=== %s: %s\n", suite.Name, suite.Summary)

	variables, err := r.setUp(suite)
	if err != nil {
		return err
	}
	for _, step := range suite.Steps {
		if step.Command == "" {
			err = r.runTests(ctx, step, variables, result)
		} else {
			err = r.runCommand(step.Command, variables)
		}
		if ctx.Err() != nil {
			return interrupted
		}
		if err != nil {
			result.problems = append(result.problems, err.Error())
		}
	}
	return nil
}

// setUp returns the variables for the steps of the suite.
func (r *runner) setUp(suite suites.Suite) ([]string, error) {
	earlier, _ := fs.Glob(os.DirFS(r.root), resultsFolder+"/"+suite.Name+".*.json") // the pattern is well-formed
	for _, file := range earlier {
		_ = os.Remove(filepath.Join(r.root, file)) // another run may have been faster
	}

	for _, line := range suite.Setup {
		if err := r.shell(line, nil).Run(); err != nil {
			return nil, fmt.Errorf("set-up: %s: %w", line, err)
		}
	}
	if suite.Programs == "" {
		return nil, nil
	}

	install := r.shell(suite.Programs, nil)
	install.Stdout = nil
	folder, err := install.Output()
	if err != nil {
		return nil, fmt.Errorf("set-up: %s: %w", suite.Programs, err)
	}
	return []string{"PATH=" + strings.TrimSpace(string(folder)) + ":" + os.Getenv("PATH")}, nil
}

func (r *runner) runCommand(line string, variables []string) error {
	_, _ = fmt.Fprintln(r.output, line)
	if err := r.shell(line, variables).Run(); err != nil {
		return fmt.Errorf("%s: %w", line, err)
	}
	return nil
}

// runTests runs `go test` for each module that has packages in the step.
func (r *runner) runTests(ctx context.Context, step suites.Step, variables []string, result *outcome) error {
	chosen, err := r.packagesOf(step)
	if err != nil {
		return err
	}

	variables = slices.Concat(variables, step.Variables)
	if step.InMemory && hasRoomInMemory() {
		variables = append(variables, "WAGGLE_PGTEST_DIR=/dev/shm")
	}

	var failures error
	for _, module := range modules {
		inModule := chosen.filter(func(folder string) bool { return moduleOf(folder) == module })
		if len(inModule) == 0 || ctx.Err() != nil {
			continue
		}
		err := r.runRecorded(step, variables, r.testCommand(step, module, inModule), result)
		failures = errors.Join(failures, err)
	}
	return failures
}

func (r *runner) packagesOf(step suites.Step) (packageList, error) {
	chosen, err := r.packages.choose(step.Packages)
	if err != nil {
		return nil, err
	}
	chosen = chosen.without(step.Except...)
	if step.Mentioning == "" {
		return chosen, nil
	}
	return chosen.mentioning(r.root, step.Mentioning)
}

// testCommand returns the words of a `go test` command. Of two equal flags, the later one counts.
func (r *runner) testCommand(step suites.Step, module string, folders packageList) []string {
	words := []string{r.goCommand, "test", "-C", module, "-json", "-vet=off"}
	// A slow test may depend on what Go's cache of results does not see, such as the program that it builds.
	if !slices.Contains(step.Flags, "-short") {
		words = append(words, "-count=1")
	}
	if step.Race {
		words = append(words, r.raceFlags()...)
	}
	words = append(words, step.Flags...)
	for _, folder := range folders {
		words = append(words, "."+strings.TrimPrefix(folder, module))
	}
	return append(words, r.testFlags...)
}

// raceFlags turns off the pointer checks of -race in libraries, some of which they make many times slower.
func (r *runner) raceFlags() []string {
	if r.shell(`command -v "$($GO env CC)" >/dev/null`, nil).Run() != nil {
		_, _ = fmt.Fprintln(r.output, "*** SKIPPED: the race detector, because there is no C compiler (install gcc)")
		return nil
	}
	return []string{
		"-race", "-gcflags=all=" + r.compilerFlags + " -d=checkptr=0", "-gcflags=waggle/...=" + r.compilerFlags,
	}
}

// runRecorded runs a test command under gotestsum, and adds its events to the result.
func (r *runner) runRecorded(step suites.Step, variables, test []string, result *outcome) error {
	folder := filepath.Join(r.root, resultsFolder)
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	result.testRuns++
	kept := filepath.Join(folder, fmt.Sprintf("%s.%d.json", result.name, result.testRuns))
	// A private name keeps two runs in one checkout from mixing their events.
	events := fmt.Sprintf("%s.%d", kept, os.Getpid())

	format := "pkgname-and-test-fails"
	if step.Verbose || slices.Contains(r.testFlags, "-v") {
		format = "standard-verbose"
	}
	// `go tool` would ignore GOFLAGS, and compile the standard library again.
	gotestsum := []string{
		r.goCommand, "run", "-modfile=" + r.toolsModule, "gotest.tools/gotestsum",
		"--format", format, "--hide-summary", "skipped", "--jsonfile", events, "--raw-command", "--",
	}
	runErr := r.shell(step.Wrapper+` "$@"`, variables, slices.Concat(gotestsum, test)...).Run()

	failed, readErr := result.addFile(events)
	result.problems = append(result.problems, failed...)
	if readErr == nil {
		readErr = os.Rename(events, kept)
	}
	if runErr != nil && len(failed) == 0 {
		return fmt.Errorf("go test: %w; the output above has the cause", runErr)
	}
	return readErr
}

// shell returns a command that starts in the repository root. It shares the runner's process group, so an interrupt
// from the terminal reaches it and its children. The runner sends no second one, and waits while they clean up.
func (r *runner) shell(line string, variables []string, arguments ...string) *exec.Cmd {
	command := exec.Command("sh", append([]string{"-c", line, "sh"}, arguments...)...)
	command.Dir = r.root
	command.Env = slices.Concat(os.Environ(), []string{"GO=" + r.goCommand}, variables)
	command.Stdout = r.output
	command.Stderr = r.output
	return command
}

func hasRoomInMemory() bool {
	const needed = 6 << 30
	var memory syscall.Statfs_t
	if err := syscall.Statfs("/dev/shm", &memory); err != nil {
		return false
	}
	return memory.Bavail*uint64(memory.Bsize) >= needed
}
