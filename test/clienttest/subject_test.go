package clienttest_test

import (
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

func TestMain(m *testing.M) {
	// Scenarios mostly wait, so more of them fit than there are cores. The command line can still override this.
	if err := flag.Set("test.parallel", "3"); err != nil {
		log.Fatal(err)
	}
	testkit.Main(m)
}

// subject is one client under test. Its paths are relative to the repository.
type subject struct {
	name string
	// build is a command that runs once in buildFolder, before the first start.
	build       []string
	buildFolder string
	// command returns the program and its first arguments, given a function that makes a path absolute.
	command func(path func(string) string) []string

	building sync.Once
	buildErr error
}

var subjects = []*subject{
	{
		name:        "go",
		build:       []string{"go", "build", "-buildvcs=false", "-o", "../bin/scenario", "./clienttest/program"},
		buildFolder: "test",
		command:     func(path func(string) string) []string { return []string{path("bin/scenario")} },
	},
	{
		name:        "typescript",
		build:       []string{"npm", "run", "build"},
		buildFolder: "clients/typescript",
		command: func(path func(string) string) []string {
			return []string{"node", path("clients/typescript/test/scenario.js")}
		},
	},
	python("asyncio"),
	python("blocking"),
}

func python(form string) *subject {
	command := func(path func(string) string) []string {
		interpreter := path("bin/clients/current/bin/python")
		return []string{interpreter, path("clients/python/tests/scenario.py"), form}
	}
	return &subject{name: "python-" + form, command: command}
}

// prepare builds the subject's program, and returns its command line.
func (s *subject) prepare(t testing.TB) []string {
	t.Helper()
	path := func(name string) string { return testkit.Path(t, name) }

	s.building.Do(func() {
		if s.build == nil {
			return
		}
		build := exec.Command(s.build[0], s.build[1:]...)
		build.Dir = path(s.buildFolder)
		if output, err := build.CombinedOutput(); err != nil {
			s.buildErr = fmt.Errorf("%v: %w\n%s", s.build, err, output)
		}
	})
	require.NoError(t, s.buildErr, remedy)

	command := s.command(path)
	_, err := exec.LookPath(command[0])
	require.NoError(t, err, remedy)
	return command
}

const remedy = "the scenarios need Node.js, Python and the clients' tools: make test-clients"

func requireClients(t testing.TB) {
	t.Helper()
	if os.Getenv("WAGGLE_TEST_CLIENTS") == "" {
		t.Skip(remedy)
	}
}

// scenario begins every test.
func scenario(t *testing.T) {
	t.Helper()
	requireClients(t)
	t.Parallel()
}

// eachSubject runs a subtest for all subjects at once. They mostly wait, so the limit of t.Parallel is too low.
func eachSubject(t *testing.T, test func(t *testing.T, s *subject)) {
	var running sync.WaitGroup
	for _, s := range subjects {
		running.Go(func() {
			t.Run(s.name, func(t *testing.T) {
				s.prepare(t)
				test(t, s)
			})
		})
	}
	running.Wait()
}
