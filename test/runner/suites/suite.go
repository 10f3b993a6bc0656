// Package suites is the table of the test suites that `make suite` runs. To add one, add a row in table.go.
package suites

import "time"

// Suite is a named group of tests, with what they need.
type Suite struct {
	// Name selects the suite: `make suite NAME=kafka`, or `make test-kafka`.
	Name string
	// Summary says what the suite checks, and which options it takes.
	Summary string
	// Usual is the time of a run on two cores, after the set-up. It is zero if no run has been timed.
	Usual time.Duration
	// Setup holds shell commands that run first. If one fails, the suite ends.
	Setup []string
	// Programs is a shell command that installs programs and prints their folder, which the steps get in PATH.
	Programs string
	// Steps run in order. A failure does not keep the later ones from running.
	Steps []Step
	// Owns lists the packages whose tests all skip outside this suite. `make test` does not build them, so the suite
	// must select all of their tests, and a test that CI must run belongs in another package.
	Owns []string
}

// Step is a shell command, or else a run of `go test`. Both start in the repository root.
type Step struct {
	// Command is the shell command. If it is set, the other fields do not apply.
	Command string

	// Packages holds folders such as ./broker, ./mesh/... and ./test/repotest. Those of each module run together.
	Packages []string
	// Mentioning keeps only the packages with a test file that contains this text.
	Mentioning string
	// Except leaves out these packages.
	Except []string
	// Variables holds NAME=value pairs for the environment.
	Variables []string
	// Flags are passed to `go test`.
	Flags []string
	// Wrapper is a shell command that gets the test command as its last arguments.
	Wrapper string
	// Race turns on the race detector. Without a C compiler, the tests run without it, and the runner says so.
	Race bool
	// InMemory keeps the shared database server in /dev/shm if 6 GB are free there.
	InMemory bool
	// Verbose prints the log of every test, and not only of those that fail.
	Verbose bool
}

// Options are the make variables that suites take.
type Options struct {
	// Root is the absolute path of the repository.
	Root string
	// Only is a pattern that selects among the tests of a suite (ONLY).
	Only string
	// Program is the absolute path of another build of waggle to test (PROGRAM).
	Program string
	// Packages replaces the packages of the suites stress and postgres (PACKAGES).
	Packages []string
	// Installations holds the folders of the PostgreSQL versions that the suite postgres covers (PG).
	Installations []string
	// Count is how often the suite stress runs each test (COUNT).
	Count int
	// Load is the number of busy processes beside the suites stress and leader-soak (LOAD).
	Load int
}
