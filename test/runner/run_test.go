package main

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/test/runner/suites"
)

func TestAFailureKeepsNoModuleStepOrSuiteFromRunning(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, map[string]string{
		"fails/p_test.go":      testFile(`t.Run("inner", func(t *testing.T) { t.Fail() })`),
		"broken/p_test.go":     testFile(`undefined()`),
		"test/other/p_test.go": testFile(`if os.Getenv("SWITCH") != "on and on" { t.Skip() }`),
	})
	table := []suites.Suite{{
		Name: "first",
		Steps: []suites.Step{
			{Command: "exit 3"},
			{Packages: []string{"./..."}, Variables: []string{"SWITCH=on and on"}},
		},
	}, {
		Name:  "unready",
		Setup: []string{"false"},
		Steps: []suites.Step{{Command: "touch unready"}},
	}, {
		Name:     "last",
		Programs: `mkdir tools && ln -s "$(command -v touch)" tools/installed && echo "$PWD/tools"`,
		Steps:    []suites.Step{{Command: "installed last"}},
	}}

	require.ErrorIs(t, c.runNamed(t.Context(), table, "first", "unready", "last"), errFailed)
	_, report, _ := strings.Cut(c.printed.String(), "SUITE ")
	require.Regexp(t, `(?m)^first +FAILED +\S+ +1 +2 +0\nunready +FAILED .*\nlast +ok `, report)
	require.Contains(t, report, "FAILED in first: exit 3: exit status 3\n")
	require.Contains(t, report, "FAILED in first: ./broken\n")
	require.Contains(t, report, "FAILED in first: ./fails TestIt/inner\n")
	require.Contains(t, report, "FAILED in unready: set-up: false")
	require.NoFileExists(t, filepath.Join(c.root, "unready"))
	require.FileExists(t, filepath.Join(c.root, "last"))
	require.FileExists(t, filepath.Join(c.root, resultsFolder, "first.2.json"))
}

func TestASuiteFailsUnlessItsTestsHaveRun(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, map[string]string{"p/p_test.go": testFile(`t.Run("inner", func(*testing.T) {})`)})
	run := func(step suites.Step) error {
		c.printed.Reset()
		step.Packages = []string{"./p"}
		return c.runNamed(t.Context(), []suites.Suite{{Name: "s", Steps: []suites.Step{step}}}, "s")
	}

	require.NoError(t, run(suites.Step{Flags: []string{"-run=TestIt/inner"}, Wrapper: "env A=1"}), c.printed.String())

	require.ErrorIs(t, run(suites.Step{Flags: []string{"-run=TestIt/misspelt"}}), errFailed)
	require.Contains(t, c.printed.String(), "no test ran; check ONLY")

	require.ErrorIs(t, run(suites.Step{Flags: []string{"-timeout=soon"}}), errFailed)
	require.Contains(t, c.printed.String(), "go test: exit status")

	require.ErrorIs(t, run(suites.Step{Wrapper: `sh -c '"$@"; exit 1' sh`}), errFailed)
}

func TestNothingStartsAfterAnInterruptOrWithAnUnknownName(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, nil)
	table := []suites.Suite{{Name: "s", Steps: []suites.Step{{Command: "touch ran"}}}}
	require.ErrorContains(t, c.runNamed(t.Context(), table, "s", "t"), `no suite "t"; `+"`make suite` lists them")

	interrupted, interrupt := context.WithCancel(t.Context())
	interrupt()
	require.ErrorIs(t, c.runNamed(interrupted, table, "s"), errFailed)
	require.Contains(t, c.printed.String(), "FAILED in s: interrupted")
	require.NoFileExists(t, filepath.Join(c.root, "ran"))
}

func TestTheLastLinesSayWhatWasLeftOut(t *testing.T) {
	t.Parallel()
	c := newCheckout(t, map[string]string{
		"slow/p_test.go":          testFile("if testing.Short() { t.Skip(\"slow test: run `make test FULL=1`\") }"),
		"other/p_test.go":         testFile(``),
		"test/triptest/p_test.go": testFile(`t.Fail()`),
	})
	asked := request{Options: suites.Options{Packages: []string{"slow/", "./test/..."}}}

	require.NoError(t, c.test(t.Context(), asked))
	_, lines, _ := strings.Cut(c.printed.String(), "LEFT OUT")
	require.Regexp(t, `1 slow test +make test FULL=1 PACKAGES="./slow"\n`, lines)
	require.Regexp(t, `1 other package +make test PACKAGES=./other`, lines)
	require.Regexp(t, `./test/triptest +make suite NAME=trips\n`, lines)
	require.Contains(t, lines, "the race detector")

	c.printed.Reset()
	asked.full = true
	require.NoError(t, c.test(t.Context(), asked))
	require.Regexp(t, `system +ok +\S+ +1 +0 +0\n`, c.printed.String())
	require.NotContains(t, c.printed.String(), "slow test")

	c.testFlags = []string{"-run", "Misspelt"}
	require.ErrorIs(t, c.test(t.Context(), asked), errFailed)
}

func TestNumbersAreBounded(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"0", "-1", "1000", "many"} {
		_, err := parseNumber("COUNT", text, 3, 1)
		require.ErrorContains(t, err, "set it to a number from 1 to 999")
	}
}
