package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/test/runner/suites"
)

func TestTheFullRunHasEveryPackageInOnePart(t *testing.T) {
	t.Parallel()
	r := &runner{root: realRoot(t), packages: realPackages(t), output: io.Discard}
	table := suites.All(suites.Options{})
	chosen, err := r.choosePackages(t.Context(), request{full: true}, table)
	require.NoError(t, err)

	inParts := ownedBy(table)
	for _, part := range []string{"features", "system", "race"} {
		plan, included, err := fullPlan(chosen.without(ownedBy(table)...), part)
		require.NoError(t, err)
		require.Len(t, plan, 1)
		require.Equal(t, part == "race", plan[0].Steps[0].Race)
		require.Equal(t, part == "race", slices.Contains(included, "./broker") && slices.Contains(included, "./api"))
		inParts = append(inParts, plan[0].Steps[0].Packages...)
	}
	require.ElementsMatch(t, r.packages, inParts)

	_, _, err = fullPlan(chosen, "fast")
	require.ErrorContains(t, err, "the parts are features, system and race")
}

func TestThePackageOfASuiteNamesThatSuite(t *testing.T) {
	t.Parallel()
	r := &runner{packages: realPackages(t)}
	asked := request{Options: suites.Options{Packages: []string{"./test/triptest"}}}
	_, err := r.choosePackages(t.Context(), asked, suites.All(asked.Options))
	require.ErrorContains(t, err, "make suite NAME=trips")
}

// A name that has gone out of date would leave tests out in silence.
func TestTheListsNameWhatExists(t *testing.T) {
	t.Parallel()
	r := &runner{root: realRoot(t), packages: realPackages(t)}
	_, err := r.packages.choose(slices.Concat(core, racePackages, slowest))
	require.NoError(t, err)

	testNames := regexp.MustCompile(`\bTest\w+`)
	scripts := regexp.MustCompile(`deploy/[\w/-]+\.sh`)
	for _, suite := range append(suites.All(suites.Options{}), scenarios) {
		commands := append([]string{suite.Programs}, suite.Setup...)
		var covered packageList
		for _, step := range suite.Steps {
			commands = append(commands, step.Command, step.Wrapper)
			packages, err := r.packagesOf(step)
			require.NoError(t, err, suite.Name)
			require.True(t, step.Command != "" || len(packages) > 0, suite.Name)
			covered = append(covered, packages...)

			for _, flag := range step.Flags {
				for _, name := range testNames.FindAllString(flag, -1) {
					declaring, err := packages.mentioning(r.root, "func "+name)
					require.NoError(t, err)
					require.NotEmpty(t, declaring, "suite %s: %s", suite.Name, name)
				}
			}
		}

		require.Subset(t, covered, suite.Owns, suite.Name)
		for _, command := range commands {
			for _, script := range scripts.FindAllString(command, -1) {
				require.FileExists(t, filepath.Join(r.root, script), suite.Name)
			}
		}
	}
}

func TestSlowTestsAreRecognizedByTheirMessage(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile(filepath.Join(realRoot(t), "internal/testkit/longtest/longtest.go"))
	require.NoError(t, err)
	require.Contains(t, string(source), slowTestReason)
}
