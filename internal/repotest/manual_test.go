package repotest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"waggle/internal/testkit/longtest"

	"github.com/stretchr/testify/require"
)

// tutorialFileName matches the comment that begins each file of the tutorial.
var tutorialFileName = regexp.MustCompile(`^(?://|#) (\w+\.\w+)\n`)

// The page is the only copy of the tutorial's program: the test saves its files and types its commands.
func TestTheTutorialPrintsWhatItShows(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("LEFT OUT: the tutorial is not run, because there is no curl")
	}

	ts := newTerminals(t)
	shop := filepath.Join(ts.clone, "..", "shop")
	var printed []string
	for _, m := range fence.FindAllStringSubmatch(readFile(t, "docs/tutorial.md"), -1) {
		language, block := m[1], m[2]
		if language != "console" {
			name := tutorialFileName.FindStringSubmatch(block)
			require.NotNil(t, name, "a file must begin with its name:\n%s", block)
			require.NoError(t, os.WriteFile(filepath.Join(shop, name[1]), []byte(block), 0o600))
			continue
		}

		for _, step := range parseTranscript(t, block) {
			switch {
			case strings.HasPrefix(step.command, "make up"):
				_, flags, _ := strings.Cut(step.command, " ARGS=")
				ts.makeUp(strings.Fields(strings.Trim(flags, `"`))...)
			case step.command == "go mod tidy":
				copyRequirements(t, shop)
			default:
				printed = append(printed, ts.check(step)...)
			}
		}
	}

	// Cleo's second order waits for the retry of her first.
	cleo := []string{"cleo: charged 4000 cents for o-3", "cleo: charged 500 cents for o-4"}
	require.Equal(t, cleo, linesWithPrefix(printed, "cleo:"))
	require.Contains(t, printed, "dan: charged 800 cents for o-9", "the last step has not run")
}

// copyRequirements stands in for `go mod tidy`, which needs the network. It gives the module in dir this repository's
// requirements, and points its replace directive to the real clone.
func copyRequirements(t *testing.T, dir string) {
	t.Helper()
	root, err := os.Getwd()
	require.NoError(t, err)

	moduleFile := filepath.Join(dir, "go.mod")
	require.Contains(t, readFile(t, moduleFile), "replace waggle => ")

	module := strings.Replace(readFile(t, "go.mod"), "module waggle", "module shop", 1)
	module += "\nrequire waggle v0.0.0\n\nreplace waggle => \"" + root + "\"\n"
	require.NoError(t, os.WriteFile(moduleFile, []byte(module), 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.sum"), []byte(readFile(t, "go.sum")), 0o600))
}

// fencedBlocks returns a page's blocks in one language. There must be some.
func fencedBlocks(t *testing.T, page, language string) []string {
	t.Helper()
	var blocks []string
	for _, m := range fence.FindAllStringSubmatch(readFile(t, page), -1) {
		if m[1] == language {
			blocks = append(blocks, m[2])
		}
	}

	require.NotEmpty(t, blocks, "%s has no %s blocks", page, language)
	return blocks
}

func TestTheRecipesShowTheirSource(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("examples/recipes/*.go")
	require.NoError(t, err)

	// What follows the imports of each file, except for the command line.
	var source []string
	for _, file := range files {
		if filepath.Base(file) != "main.go" {
			_, declarations, _ := strings.Cut(readFile(t, file), "\n)\n\n")
			source = append(source, strings.SplitAfter(declarations+"\n", "\n}\n\n")...)
		}
	}

	var shown []string
	for _, block := range fencedBlocks(t, "docs/recipes.md", "go") {
		shown = append(shown, strings.SplitAfter(block+"\n", "\n}\n\n")...)
	}

	isEmpty := func(declaration string) bool { return declaration == "" }
	require.ElementsMatch(t, slices.DeleteFunc(source, isEmpty), slices.DeleteFunc(shown, isEmpty))
}

func TestTheConceptsAndRecipesPrintWhatTheyShow(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	ts := newTerminals(t)
	ts.makeUp()

	for _, block := range fencedBlocks(t, "docs/concepts.md", "console") {
		for _, step := range parseTranscript(t, block) {
			ts.check(step)
		}
	}

	// One build is cheaper than a `go run` for each recipe.
	program := filepath.Join(ts.clone, "recipes")
	build := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-w", "-o", program, "./examples/recipes")
	output, err := build.CombinedOutput()
	require.NoError(t, err, "%s", output)

	steps := map[string]transcriptStep{}
	printed := map[string][]string{}
	for _, block := range fencedBlocks(t, "docs/recipes.md", "console") {
		for _, step := range parseTranscript(t, block) {
			name, found := strings.CutPrefix(step.command, "go run ./examples/recipes ")
			require.True(t, found, step.command)

			step.command = "./recipes " + name
			steps[name] = step
			printed[name] = ts.check(step)
		}
	}

	require.Equal(t, steps["priorities"].output, printed["priorities"])

	// The first job has deleted its marker, so the next burst gets a job too.
	ts.check(steps["pending"])

	// These are lower bounds, which a slow machine cannot break. The margins cover the rounding of the output.
	require.GreaterOrEqual(t, printedDurations(t, printed["delay"])[0], 990*time.Millisecond)

	calls := printedDurations(t, printed["limits"])
	require.GreaterOrEqual(t, calls[7], 990*time.Millisecond, "the rate allows four calls at once and four a second")
	for i := 2; i < len(calls); i++ {
		require.GreaterOrEqual(t, calls[i]-calls[i-2], 190*time.Millisecond, "three calls ran at once: %v", calls)
	}
}

// printedDurations returns the durations with which the lines end, in ascending order.
func printedDurations(t *testing.T, lines []string) []time.Duration {
	t.Helper()
	require.NotEmpty(t, lines)

	var durations []time.Duration
	for _, line := range lines {
		_, text, _ := strings.Cut(line, " after ")
		duration, err := time.ParseDuration(text)
		require.NoError(t, err)
		durations = append(durations, duration)
	}

	slices.Sort(durations)
	return durations
}
