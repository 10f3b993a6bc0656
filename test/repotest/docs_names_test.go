package repotest_test

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/cli/codes"
	"waggle/internal/lib/spelling"
	"waggle/test/runner/suites"
)

// foreignNamesFile lists what looks like a name of waggle's, but is none.
const foreignNamesFile = "test/repotest/testdata/foreign-names.txt"

var (
	inlineCode   = regexp.MustCompile("`[^`]+`")
	firstColumn  = regexp.MustCompile("(?m)^\\| `(\\w+)` \\|")
	makeRule     = regexp.MustCompile(`(?m)^([a-z][a-z-]*):`)
	plainWord    = regexp.MustCompile(`^[a-z][a-z-]*$`)
	flagWord     = regexp.MustCompile(`^\[?(--[a-z][a-z0-9-]*[a-z0-9]|-[a-zA-Z])(?:$|[=\],.;:)])`)
	camelCase    = regexp.MustCompile(`^[a-z]+[A-Z][a-z][a-zA-Z]*$`)
	codeID       = regexp.MustCompile(`^WG\d{3,}$`)
	metricUnit   = regexp.MustCompile(`_(total|seconds|bytes)$`)
	seriesSuffix = regexp.MustCompile(`_(bucket|sum|count)$`)
	pathOfPage   = regexp.MustCompile(`(?:^|[^\w/]|\./)(docs/[\w/.-]+\.md)(?:#([a-z0-9-]+))?`)
)

// sourceFiles returns the text of the code, scripts and configuration, and of all of deploy/, by path.
var sourceFiles = sync.OnceValues(func() (map[string]string, error) {
	skipped := []string{"docs", "bin", "dist", "build", "node_modules", "testdata", "__pycache__"}
	extensions := []string{"", ".go", ".sql", ".ts", ".js", ".py", ".sh", ".yml", ".yaml", ".html", ".json"}

	files := map[string]string{}
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (entry.Name()[0] == '.' || slices.Contains(skipped, entry.Name())):
			return fs.SkipDir
		case !entry.Type().IsRegular() || name == "waggle": // what a plain `go build` leaves
		case slices.Contains(extensions, path.Ext(name)) || strings.HasPrefix(name, "deploy/"):
			text, err := os.ReadFile(name)
			files[name] = string(text)
			return err
		}
		return nil
	})
	return files, err
})

// identifiersIn splits text at everything but ASCII letters, digits and underscores.
func identifiersIn(text string) []string {
	return strings.FieldsFunc(text, func(c rune) bool {
		return c != '_' && (c < '0' || c > '9') && (c < 'a' || c > 'z') && (c < 'A' || c > 'Z')
	})
}

func firstGroups(pattern *regexp.Regexp, text string) []string {
	var groups []string
	for _, match := range pattern.FindAllStringSubmatch(text, -1) {
		groups = append(groups, match[1])
	}
	return groups
}

// nameChecker finds the names in a page that waggle does not have.
type nameChecker struct {
	// known holds the flags and variables of all commands, and the identifiers of the code other than its tests.
	known map[string]bool
	// These come from the generated pages.
	queueOptions, groupSettings, metrics []string

	targets []string
	sources []string
}

func newNameChecker(t *testing.T) *nameChecker {
	t.Helper()
	queue, group, _ := strings.Cut(readFile(t, "docs/reference/options.md"), "<!-- queue:end -->")
	c := &nameChecker{
		known:   map[string]bool{"--version": true},
		metrics: append(firstGroups(firstColumn, readFile(t, metricsPage)), transientMetrics...),
		targets: makeTargets(t),

		queueOptions:  firstGroups(firstColumn, queue),
		groupSettings: firstGroups(firstColumn, group),
	}
	for _, entry := range commandEntries(waggleParser().Model.Node) {
		c.known[strings.TrimPrefix(entry[strings.LastIndex(entry, " ")+1:], "$")] = true
	}

	files, err := sourceFiles()
	require.NoError(t, err)
	for name, text := range files {
		// Tests misspell names on purpose.
		isTest := strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "clients/") &&
			(strings.Contains(name, "/test/") || strings.Contains(name, "/tests/"))
		if isTest || path.Ext(name) == ".md" {
			continue
		}
		c.sources = append(c.sources, text)
		for _, word := range identifiersIn(text) {
			c.known[word] = true
		}
	}
	return c
}

func makeTargets(t *testing.T) []string {
	t.Helper()
	targets := firstGroups(makeRule,
		readFile(t, "Makefile")+readFile(t, "deploy/release/release.mk")+readFile(t, "deploy/dev/clients.mk"))
	for _, suite := range suites.All(suites.Options{}) {
		targets = append(targets, "test-"+suite.Name)
	}
	return targets
}

// unknownNames checks the prose, the inline code and the blocks of a page.
func (c *nameChecker) unknownNames(text string) []string {
	words := identifiersIn(text)
	slices.Sort(words)
	unknown := slices.DeleteFunc(slices.Compact(words), c.acceptsIdentifier)

	for i, part := range strings.Split(text, "```") {
		if i%2 == 1 {
			unknown = append(unknown, c.checkBlock(part)...)
			continue
		}
		for _, span := range inlineCode.FindAllString(part, -1) {
			unknown = append(unknown, c.checkSpan(strings.Fields(strings.Trim(span, "`")))...)
		}
		unknown = append(unknown, c.unknownFlags(strings.Fields(inlineCode.ReplaceAllString(part, "")))...)
	}

	slices.Sort(unknown)
	return slices.Compact(unknown)
}

// acceptsIdentifier checks the names whose form shows what they are, wherever they stand.
func (c *nameChecker) acceptsIdentifier(word string) bool {
	switch {
	case strings.HasPrefix(word, "WG") && codeID.MatchString(word):
		_, found := codes.Find(word)
		return found
	case strings.HasPrefix(word, "WAGGLE_"):
		return c.known[word] || strings.HasSuffix(word, "_")
	case strings.HasPrefix(word, "waggle_"), strings.HasPrefix(word, "queen_"):
		return c.acceptsMetric(word)
	case c.known[word] || !camelCase.MatchString(word):
		return true
	}

	resembles := func(option string) bool { return spelling.Distance(word, option) <= 2 }
	return !slices.ContainsFunc(slices.Concat(c.queueOptions, c.groupSettings), resembles)
}

func (c *nameChecker) acceptsMetric(word string) bool {
	anyBeginsWith := func(prefix string) bool {
		return slices.ContainsFunc(c.metrics, func(metric string) bool { return strings.HasPrefix(metric, prefix) })
	}
	if strings.HasSuffix(word, "_") && anyBeginsWith(word) {
		return true
	}

	// Roles, tables and databases have names such as waggle_app.
	parts := strings.SplitAfter(word, "_")
	isMetric := metricUnit.MatchString(word) || len(parts) > 2 && anyBeginsWith(parts[0]+parts[1])
	family := seriesSuffix.ReplaceAllString(word, "")
	return !isMetric || slices.Contains(c.metrics, word) || slices.Contains(c.metrics, family)
}

// checkBlock takes a fenced block with its language.
func (c *nameChecker) checkBlock(block string) []string {
	language, text, _ := strings.Cut(strings.ReplaceAll(block, "\\\n", " "), "\n")
	var unknown []string
	for line := range strings.Lines(text) {
		line, isTyped := strings.CutPrefix(line, "$ ")
		if isTyped || language != "console" {
			unknown = append(unknown, c.checkLine(line)...)
		}
	}
	return unknown
}

// checkSpan checks inline code, where a command may lack "waggle", and flags and options may stand alone.
func (c *nameChecker) checkSpan(words []string) []string {
	if len(words) == 0 {
		return nil
	}

	line := strings.Join(words, " ")
	name, _, _ := strings.Cut(words[0], "=")
	switch {
	case strings.HasPrefix(name, "--"):
		return c.unknownFlags(words)
	case !c.known[name] && camelCase.MatchString(name):
		return []string{name}
	case subcommand(waggleParser().Model.Node, words[0]) != nil:
		if unknown := c.checkLine("waggle " + line); len(unknown) > 0 && !c.isMessage(line) {
			return unknown
		}
	}
	return c.checkLine(line)
}

// isMessage reports whether a string in the code begins with the text. Log entries can look like commands.
func (c *nameChecker) isMessage(text string) bool {
	return slices.ContainsFunc(c.sources, func(source string) bool { return strings.Contains(source, `"`+text) })
}

// unknownFlags returns the long flags that no command has.
func (c *nameChecker) unknownFlags(words []string) []string {
	var unknown []string
	for _, word := range words {
		if !strings.HasPrefix(word, "--") {
			continue
		}
		if flag := flagWord.FindStringSubmatch(word); flag != nil && !c.known[flag[1]] {
			unknown = append(unknown, flag[1])
		}
	}
	return unknown
}

// commandBreaks makes a command of its own out of each that is nested in another, or follows one.
var commandBreaks = strings.NewReplacer("$(", ";", ")", ";", "&&", ";", " -- ", ";", "sudo ", ";", "ExecStart=", ";")

func (c *nameChecker) checkLine(line string) []string {
	var unknown []string
	for _, words := range shellCommands(commandBreaks.Replace(line)) {
		for len(words) > 1 && assignment.MatchString(words[0]) {
			words = words[1:]
		}

		switch {
		case path.Base(words[0]) == "waggle":
			unknown = append(unknown, c.checkCommand(words[1:])...)
		case words[0] == "make":
			for _, target := range words[1:] {
				if suite, found := strings.CutPrefix(target, "NAME="); found {
					target = "test-" + suite
				}
				if plainWord.MatchString(target) && !slices.Contains(c.targets, target) {
					unknown = append(unknown, "make "+target)
				}
			}
		}
	}
	return unknown
}

// checkCommand accepts an incomplete command, which a parser would not.
func (c *nameChecker) checkCommand(args []string) []string {
	command, name := waggleParser().Model.Node, "waggle"
	for len(args) > 0 && len(command.Children) > 0 && plainWord.MatchString(args[0]) {
		child := subcommand(command, args[0])
		if child == nil && command.DefaultCmd != nil && len(command.DefaultCmd.Positional) > 0 {
			break
		}
		name += " " + args[0]
		if child == nil {
			return []string{name}
		}
		command, args = child, args[1:]
	}

	var unknown []string
	for _, arg := range args {
		if flag := flagWord.FindStringSubmatch(arg); flag != nil && !commandHasFlag(command, flag[1]) {
			unknown = append(unknown, name+" "+flag[1])
		}

		option, _, isOption := strings.Cut(arg, "=")
		if isOption && command.Name == "configure" && !c.acceptsOption(command.Parent.Name, option) {
			unknown = append(unknown, name+" "+option)
		}
	}
	return unknown
}

func (c *nameChecker) acceptsOption(owner, option string) bool {
	isName := plainWord.MatchString(option) || camelCase.MatchString(option) // neither a flag nor a placeholder
	if owner == "queue" {
		return !isName || slices.Contains(c.queueOptions, option)
	}
	return !isName || owner != "group" // group settings are flags
}

func subcommand(parent *kong.Node, name string) *kong.Node {
	for _, child := range parent.Children {
		if child.Name == name || slices.Contains(child.Aliases, name) {
			return child
		}
	}
	return nil
}

// commandHasFlag reports whether the command, or one of its subcommands, takes the flag.
func commandHasFlag(command *kong.Node, name string) bool {
	for _, f := range slices.Concat(command.AllFlags(false)...) {
		if slices.Contains(flagEntries(f), name) {
			return true
		}
	}
	return command.Parent == nil && name == "--version" ||
		slices.ContainsFunc(command.Children, func(child *kong.Node) bool { return commandHasFlag(child, name) })
}

func TestNamesInTheDocumentsExist(t *testing.T) {
	t.Parallel()
	c := newNameChecker(t)
	foreign := linesWithoutComments(readFile(t, foreignNamesFile), "#")
	for _, page := range documents(t) {
		for _, name := range c.unknownNames(page.text) {
			if !slices.Contains(foreign, name) {
				t.Errorf("%s: `%s` does not exist; correct it, or list it in %s", page.path, name, foreignNamesFile)
			}
		}
	}

	t.Run("mistakes are found", func(t *testing.T) {
		for text, name := range map[string]string{
			"Run `waggle group\nseek`.":                        "waggle group seek",
			"Run `group seek`.":                                "waggle group seek",
			"`waggle queue list --pool 4`":                     "waggle queue list --pool",
			"```console\n$ A=1 bin/waggle pop q --pool=4\n```": "waggle pop --pool",
			"```sh\nA=$(waggle pop \\\n q --pool)\n```":        "waggle pop --pool",
			"Raise `--pools`.":                                 "--pools",
			"Raise --pools.":                                   "--pools",
			"Set WAGGLE_POOLS.":                                "WAGGLE_POOLS",
			"Set `retentionFortnights=1`.":                     "retentionFortnights",
			"```json\n{\"retryLimt\": 1}\n```":                 "retryLimt",
			"`waggle queue configure q maxInFlight=1`":         "waggle queue configure maxInFlight",
			"`waggle group configure g retryLimit=1`":          "waggle group configure retryLimit",
			"`rate(waggle_broker_pop_total[1m])`":              "waggle_broker_pop_total",
			"It logs WG" + "9999.":                             "WG" + "9999",
			"`make test-nothing`":                              "make test-nothing",
		} {
			assert.Equal(t, []string{name}, c.unknownNames(text), text)
		}
	})
}

func TestPagesNamedInTheSourceExist(t *testing.T) {
	t.Parallel()
	files, err := sourceFiles()
	require.NoError(t, err)

	seen := 0
	for name, text := range files {
		for line := range strings.Lines(text) {
			if !strings.Contains(line, "docs/") { // far cheaper than the regular expression
				continue
			}
			for _, match := range pathOfPage.FindAllStringSubmatch(line, -1) {
				seen++
				page, anchor := match[1], match[2]
				if _, err := os.Stat(page); err != nil {
					t.Errorf("%s names %s, which does not exist", name, page)
				} else if anchor != "" && !slices.Contains(anchors(readFile(t, page)), anchor) {
					t.Errorf("%s names %s#%s, which has no such heading", name, page, anchor)
				}
			}
		}
	}
	require.Greater(t, seen, 50)
}
