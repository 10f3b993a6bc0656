package repotest_test

import (
	"fmt"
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

// tutorialFileName matches the comment that begins each file of the tutorial, or an addition to one.
var tutorialFileName = regexp.MustCompile(`^(?://|#) (\w+\.\w+)(, continued)?\n`)

// languageSection matches a collapsible part of a page, and captures the language that it is for.
var languageSection = regexp.MustCompile(`(?s)<details[^>]*><summary>(\w+)</summary>.*?</details>`)

// manualLanguage is a language of the tutorial and the recipes.
type manualLanguage struct {
	name            string
	fence           string
	recipeFiles     string
	defaultDelivery string
}

var manualLanguages = []manualLanguage{
	{"Go", "go", "examples/recipes/*.go", "partition"},
	{"TypeScript", "ts", "clients/typescript/examples/recipes.ts", "key"},
	{"Python", "python", "clients/python/examples/recipes.py", "key"},
}

// blocks returns the matches of fence in a page, without those for the other languages.
func (l manualLanguage) blocks(t *testing.T, page string) [][]string {
	t.Helper()
	text := languageSection.ReplaceAllStringFunc(readFile(t, page), func(section string) string {
		if languageSection.FindStringSubmatch(section)[1] != l.name {
			return ""
		}
		return section
	})
	return fence.FindAllStringSubmatch(text, -1)
}

// testsWholeManual is true under `make test-manual`, which adds the steps that download packages.
func testsWholeManual() bool { return os.Getenv("WAGGLE_TEST_MANUAL") != "" }

// inEachLanguage runs a subtest with new terminals for each language.
func inEachLanguage(t *testing.T, test func(*testing.T, *terminals, manualLanguage)) {
	for _, language := range manualLanguages {
		t.Run(language.name, func(t *testing.T) {
			t.Parallel()
			ts := newTerminals(t)
			if language.name != "Go" {
				if !testsWholeManual() {
					t.Skip("installs packages: run `make test-manual`")
				}
				copyClients(t, ts.clone)
			}
			test(t, ts, language)
		})
	}
}

// copyClients copies the TypeScript and Python clients as a fresh clone has them, with nothing built or installed.
func copyClients(t *testing.T, clone string) {
	t.Helper()
	const script = `git ls-files -co --exclude-standard package.json clients | tar -cf - -T - | tar -xf - -C "$0"`
	output, err := exec.Command("sh", "-c", script, clone).CombinedOutput()
	require.NoError(t, err, "%s", output)
}

func TestTheManualShowsEachStepInEveryLanguage(t *testing.T) {
	t.Parallel()
	for _, page := range []string{"docs/start/tutorial.md", "docs/guides/jobs.md"} {
		var names strings.Builder
		for _, m := range languageSection.FindAllStringSubmatch(readFile(t, page), -1) {
			names.WriteString(m[1] + " ")
		}
		require.Regexp(t, "^(Go TypeScript Python )+$", names.String(), page)
	}
}

// The page is the only copy of the tutorial's programs: the test saves its files and types its commands.
func TestTheTutorialPrintsWhatItShows(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	inEachLanguage(t, followTutorial)
}

func followTutorial(t *testing.T, ts *terminals, language manualLanguage) {
	shop := filepath.Join(ts.clone, "..", "shop")
	var printed []string
	for _, m := range language.blocks(t, "docs/start/tutorial.md") {
		kind, block := m[1], m[2]
		if kind != "console" {
			saveBlock(t, shop, block)
			continue
		}

		for _, step := range parseTranscript(t, block) {
			switch step.command {
			case "make up":
				ts.makeUp()
			case "go mod tidy":
				copyRequirements(t, shop)
			default:
				printed = append(printed, ts.check(step)...)
			}
		}
	}

	// Cleo's second order waits for the retry of her first.
	cleo := []string{"cleo: charged 4000 cents for o-3", "cleo: charged 500 cents for o-4"}
	require.Equal(t, cleo, linesWithPrefix(printed, "cleo:"))
	require.Contains(t, printed, "writing the annual report", "the last step has not run")

	if language.name == "Python" {
		followReadme(t, ts, shop)

		// In the other languages, the tutorial's own commands check the types.
		mypy, err := filepath.Abs("bin/clients/current/bin/mypy")
		require.NoError(t, err)
		ts.check(transcriptStep{
			command: fmt.Sprintf("%q --strict --no-error-summary --python-executable .venv/bin/python *.py", mypy),
		})
	}
}

// saveBlock writes or appends a block to the file that its first line names.
func saveBlock(t *testing.T, dir, block string) {
	t.Helper()
	match := tutorialFileName.FindStringSubmatch(block)
	require.NotNil(t, match, "a file must begin with its name:\n%s", block)

	file, isContinued := filepath.Join(dir, match[1]), match[2] != ""
	if isContinued {
		block = readFile(t, file) + block
	}
	require.NoError(t, os.WriteFile(file, []byte(block), 0o600))
}

// followReadme runs the README's example in the Python tutorial's folder, where the client is installed.
func followReadme(t *testing.T, ts *terminals, dir string) {
	t.Helper()
	saveBlock(t, dir, fencedBlocks(t, "README.md", "python")[0])

	// The commands share a shell, because the last one stops the first. It must do so after a failure too.
	script := transcriptStep{command: "set +e; . .venv/bin/activate"}
	for _, step := range parseTranscript(t, fencedBlocks(t, "README.md", "console")[0]) {
		script.command += "\n" + step.command
		script.output = append(script.output, step.output...)
	}
	ts.check(script)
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

var leadingSpace = regexp.MustCompile(`(?m)^[ \t]+`)

func TestTheRecipesShowTheirSource(t *testing.T) {
	t.Parallel()
	for _, language := range manualLanguages {
		files, err := filepath.Glob(language.recipeFiles)
		require.NoError(t, err)

		var source strings.Builder
		for _, file := range files {
			source.WriteString(leadingSpace.ReplaceAllString(readFile(t, file), ""))
		}

		for _, block := range fencedBlocks(t, "docs/guides/jobs.md", language.fence) {
			if !strings.Contains(source.String(), "\n"+leadingSpace.ReplaceAllString(block, "")) {
				t.Errorf("these lines are not in %s:\n%s", language.recipeFiles, block)
			}
		}
	}
}

// The example's own tests compile and run these lines.
func TestTheGuideToStepsQuotesTheReview(t *testing.T) {
	t.Parallel()
	for language, files := range map[string][]string{
		"go":     {"review.go"},
		"ts":     {"review.mts"},
		"python": {"review.py", "test_review.py"},
	} {
		blocks := fencedBlocks(t, "docs/guides/steps.md", language)
		require.Len(t, blocks, len(files), language)

		for i, file := range files {
			require.Contains(t, readFile(t, "examples/review/"+file), blocks[i], file)
		}
	}
}

func TestTheConceptsAndRecipesPrintWhatTheyShow(t *testing.T) {
	longtest.SkipIfShort(t)
	t.Parallel()
	inEachLanguage(t, followConceptsAndRecipes)
}

func followConceptsAndRecipes(t *testing.T, ts *terminals, language manualLanguage) {
	ts.makeUp()
	for _, block := range fencedBlocks(t, "docs/start/concepts.md", "console") {
		for _, step := range parseTranscript(t, block) {
			ts.check(step)
		}
	}

	ts.check(transcriptStep{command: `export PATH="$PWD/bin:$PATH"`})
	if language.name == "Go" {
		// Only the real clone has the Go source.
		root, err := os.Getwd()
		require.NoError(t, err)
		ts.check(transcriptStep{command: fmt.Sprintf("cd %q", root)})
	}

	printed := map[string][]string{}
	for _, m := range language.blocks(t, "docs/guides/jobs.md") {
		if m[1] != "console" {
			continue
		}
		for _, step := range parseTranscript(t, m[2]) {
			printed[step.command] = ts.check(step)
		}
	}

	checkWorkerDefaults(t, ts, language)

	// These are lower bounds, which a slow machine cannot break. The margins cover the rounding of the output.
	calls := printedDurations(t, printed["recipe limits"])
	require.GreaterOrEqual(t, calls[7], 990*time.Millisecond, "the rate allows four calls at once and four a second")
	for i := 2; i < len(calls); i++ {
		require.GreaterOrEqual(t, calls[i]-calls[i-2], 190*time.Millisecond, "three calls ran at once: %v", calls)
	}
}

// checkWorkerDefaults examines a group of the recipe "groups", whose worker names no delivery mode.
func checkWorkerDefaults(t *testing.T, ts *terminals, language manualLanguage) {
	t.Helper()
	for _, delivery := range []string{"key", "message", "partition"} {
		output, err := ts.run(transcriptStep{command: "waggle pop signups --group welcome --delivery " + delivery})
		require.Equal(t, delivery == language.defaultDelivery, err == nil, "%s: %s", delivery, output)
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
