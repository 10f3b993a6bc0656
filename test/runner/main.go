// Command runner runs the tests for `make test`, `make suite` and `make release-check`.
//
//	runner [FLAG ...] test [GO_TEST_FLAG ...]
//	runner [FLAG ...] suite [GO_TEST_FLAG ...]
//	runner [FLAG ...] release-check
//
// Each of these is a list of steps (see package suites). A step that fails does not keep the later ones from running,
// and a failed test is never rerun: a lost message or a data race may show only once. The events of each run of
// `go test` stay in bin/test-results, in the format of `go test -json`.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"waggle/test/runner/suites"
)

// errFailed means that tests failed, which the report has already said.
var errFailed = errors.New("tests failed")

// request holds the make variables.
type request struct {
	suites.Options
	name string
	full bool
	part string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx)
	stop()

	if err != nil && !errors.Is(err, errFailed) {
		fmt.Fprintln(os.Stderr, err)
	}
	if err != nil {
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	var asked request
	r := &runner{output: os.Stdout}
	flag.StringVar(&r.root, "root", "", "absolute `path` of the repository")
	flag.StringVar(&r.goCommand, "go", "go", "the go `command`")
	flag.StringVar(&r.compilerFlags, "compiler-flags", "", "the compiler's `flags` in GOFLAGS")
	flag.StringVar(&asked.name, "name", "", "the `suite` to run")
	flag.StringVar(&asked.part, "part", "", "the `part` of the full run")
	flag.StringVar(&asked.Only, "only", "", "a `pattern` for the tests of a suite")
	flag.StringVar(&asked.Program, "program", "", "`path` of another build of waggle")
	flag.BoolVar(&asked.full, "full", false, "include the slow tests and the race detector")
	packages := flag.String("packages", "", "the `folders` to test")
	installations := flag.String("postgres", "", "`folders` of the installations for the suite postgres")
	count := flag.String("count", "", "`number` of runs in the suite stress (default 3)")
	load := flag.String("load", "", "`number` of busy processes in the suite stress (default: one per CPU)")
	flag.Parse()
	if r.root == "" || flag.NArg() == 0 {
		return errors.New("start the runner with `make test`, `make suite` or `make release-check`")
	}

	r.toolsModule = r.root + "/deploy/dev/lint/go.mod"
	r.testFlags = flag.Args()[1:]
	asked.Root = r.root
	asked.Packages = strings.Fields(*packages)
	asked.Installations = strings.Fields(*installations)

	var err error
	asked.Count, err = parseNumber("COUNT", *count, 3, 1)
	if err != nil {
		return err
	}
	asked.Load, err = parseNumber("LOAD", *load, runtime.NumCPU(), 0)
	if err != nil {
		return err
	}
	r.packages, err = listPackages(ctx, r.goCommand, r.root)
	if err != nil {
		return err
	}

	switch flag.Arg(0) {
	case "test":
		return r.test(ctx, asked)
	case "suite":
		if asked.name == "" {
			printSuites(r.output, suites.All(asked.Options))
			return nil
		}
		return r.runNamed(ctx, suites.All(asked.Options), asked.name)
	case "release-check":
		return r.runNamed(ctx, suites.All(asked.Options), suites.ReleaseCheck...)
	}
	return fmt.Errorf("unknown command %q; use test, suite or release-check", flag.Arg(0))
}

func parseNumber(variable, text string, usual, least int) (int, error) {
	const most = 999
	if text == "" {
		return usual, nil
	}
	number, err := strconv.Atoi(text)
	if err != nil || number < least || number > most {
		return 0, fmt.Errorf("%s is %q; set it to a number from %d to %d", variable, text, least, most)
	}
	return number, nil
}

// runNamed runs suites of the table one after another, and then prints their outcomes.
func (r *runner) runNamed(ctx context.Context, table []suites.Suite, names ...string) error {
	var chosen []suites.Suite
	for _, name := range names {
		index := slices.IndexFunc(table, func(s suites.Suite) bool { return s.Name == name })
		if index < 0 {
			return fmt.Errorf("there is no suite %q; `make suite` lists them", name)
		}
		chosen = append(chosen, table[index])
	}

	outcomes := r.runAll(ctx, chosen)
	printOutcomes(r.output, outcomes)
	return verdict(outcomes)
}
