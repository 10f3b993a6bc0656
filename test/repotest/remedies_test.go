package repotest_test

import (
	"bytes"
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/cli"
)

// catalogs are the files whose texts an operator reads without having typed a command. A command in them must be
// complete. Elsewhere, a message may give a command's name alone.
var catalogs = []string{
	"cli/codes/table.go", "cli/doctor/table.go", "internal/domain/health/",
	"deploy/prometheus/alerts.yml",
}

// withoutRemedies matches the files that are no part of the product, or that pass flags to other programs.
var withoutRemedies = regexp.MustCompile(
	`_test\.go$|test/|testkit/|^(bench|conformance|examples|pg/local)/|^pg/internal/pgsettings/check\.go$`)

// onlyParsed are the commands that would start servers, read a placeholder as a file or code, or use the exit code of
// a usage error for a result.
var onlyParsed = []string{"serve", "dev", "bench", "connector", "explain", "doctor"}

// computed stands for a part of a text that is known only at run time.
const computed = "%v"

var (
	quotedCommand  = regexp.MustCompile("`(waggle [a-z][^`]*)`")
	namedFlag      = regexp.MustCompile("(?:^|[ (`])(--[a-z][a-z0-9-]*[a-z0-9])(?:$|[^a-z0-9%-])")
	namedVariable  = regexp.MustCompile(`\bWAGGLE_[A-Z_]*[A-Z]\b`)
	namedRoute     = regexp.MustCompile(` (/api/v1/[a-z/-]*[a-z])(?:$|[ .,;])`)
	namedOption    = regexp.MustCompile(`\b[a-z]+(?:[A-Z][a-z]+)+\b`)
	declaredOption = regexp.MustCompile(`^(?:(?:json|yaml):")?([a-z]+[A-Z]\w*)(?:$|[",])`)
)

// productText is a text that the product may show.
type productText struct {
	file, text string
}

func (p productText) inCatalog() bool {
	return slices.ContainsFunc(catalogs, func(prefix string) bool { return strings.HasPrefix(p.file, prefix) })
}

// Every command, flag, variable, route and option that a message names exists, and is accepted in the form shown.
func TestRemediesNameWhatExists(t *testing.T) {
	t.Parallel()
	texts := productTexts(t)
	commands := commandEntries(kong.Must(&cli.CLI{}, kong.Name("waggle")).Model.Node)

	t.Run("commands", func(t *testing.T) { checkCommands(t, texts, commands) })
	t.Run("flags and variables", func(t *testing.T) {
		known := map[string]bool{"--version": true, "--help": true}
		for _, entry := range commands {
			known[strings.TrimPrefix(entry[strings.LastIndex(entry, " ")+1:], "$")] = true
		}
		checkNames(t, texts, namedFlag, known)
		checkNames(t, texts, namedVariable, known)
	})
	t.Run("routes", func(t *testing.T) {
		known := map[string]bool{}
		for _, p := range texts {
			if strings.HasPrefix(p.file, "api/") && strings.HasPrefix(p.text, "/") {
				known[p.text] = true
			}
		}
		isTable := func(p productText) bool { return p.file == "api/grants_routes.go" } // its keys are not messages
		checkNames(t, slices.DeleteFunc(slices.Clone(texts), isTable), namedRoute, known)
	})
	t.Run("options", func(t *testing.T) {
		known := map[string]bool{"humanizeDuration": true, "humanizePercentage": true} // Prometheus's templates
		known["humanize1024"] = true
		var remedies []productText
		for _, p := range texts {
			if match := declaredOption.FindStringSubmatch(p.text); match != nil {
				known[match[1]] = true
			}
			if p.inCatalog() || strings.HasPrefix(p.file, "cli/internal/why/") {
				remedies = append(remedies, p)
			}
		}
		checkNames(t, remedies, namedOption, known)
	})
}

// checkNames requires that every match in a sentence is known. It uses the pattern's group, if it has one.
func checkNames(t *testing.T, texts []productText, pattern *regexp.Regexp, known map[string]bool) {
	t.Helper()
	seen := 0
	for _, p := range texts {
		if !strings.Contains(p.text, " ") {
			continue
		}
		for _, match := range pattern.FindAllStringSubmatch(p.text, -1) {
			seen++
			name := match[len(match)-1]
			assert.True(t, known[name], "%s names %s, which does not exist: %.200s", p.file, name, p.text)
		}
	}
	assert.Positive(t, seen, "nothing matches %s", pattern)
}

func checkCommands(t *testing.T, texts []productText, commands []string) {
	t.Helper()
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()

	refusals := map[string]string{}
	for _, p := range texts {
		for _, match := range quotedCommand.FindAllStringSubmatch(p.text, -1) {
			line := match[1]
			name, rest := splitCommand(line, commands)
			if !assert.NotEqual(t, "waggle", name, "%s: `%s` is no command", p.file, line) {
				continue
			}
			for _, flag := range namedFlag.FindAllStringSubmatch(rest, -1) {
				assert.True(t, slices.Contains(commands, name+" "+flag[1]), "%s: `%s` has no %s", p.file, name, flag[1])
			}

			if strings.Contains(line, "%") || rest == "" && !p.inCatalog() {
				continue
			}
			if _, tried := refusals[line]; !tried {
				refusals[line] = usageRefusal(t, line, server)
			}
			assert.Empty(t, refusals[line], "%s: `%s` is refused", p.file, line)
		}
	}
	assert.Greater(t, len(refusals), 20)
}

// splitCommand separates the longest command name at the beginning of a line from the rest.
func splitCommand(line string, commands []string) (name, rest string) {
	name, rest, _ = strings.Cut(line, " ")
	for {
		word, after, _ := strings.Cut(rest, " ")
		if strings.HasPrefix(word, "-") || !slices.Contains(commands, name+" "+word) {
			return name, rest
		}
		name, rest = name+" "+word, after
	}
}

// usageRefusal returns the usage error of a command line, or nothing if the command gets as far as its work.
// Placeholders such as QUEUE serve as names.
func usageRefusal(t *testing.T, line string, server *httptest.Server) string {
	t.Helper()
	args := shellCommands(line)[0][1:]
	if slices.Contains(onlyParsed, args[0]) {
		return parseWaggle(args)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	var stderr bytes.Buffer
	database := "postgres://" + server.Listener.Addr().String() + "/none"
	session := &cli.Session{
		Args: args, Environ: []string{"WAGGLE_URL=" + server.URL, "WAGGLE_DATABASE_URL=" + database},
		Stdin: strings.NewReader(""), Stdout: io.Discard, Stderr: &stderr,
	}
	if cli.Run(ctx, session) != cli.ExitUsage {
		return ""
	}
	return stderr.String()
}

// productTexts returns the strings of the Go code, and the lines of the SQL and the alert rules without comments.
func productTexts(t *testing.T) []productText {
	t.Helper()
	var texts []productText
	err := fs.WalkDir(os.DirFS("."), ".", func(name string, entry fs.DirEntry, err error) error {
		var found []string
		switch {
		case err != nil:
			return err
		case entry.IsDir() && (name == "clients" || name != "." && strings.HasPrefix(entry.Name(), ".")):
			return fs.SkipDir
		case withoutRemedies.MatchString(name):
		case strings.HasSuffix(name, ".go"):
			found = goStrings(t, name)
		case strings.HasSuffix(name, ".sql"):
			found = linesWithoutComments(readFile(t, name), "--")
		case name == "deploy/prometheus/alerts.yml":
			found = linesWithoutComments(readFile(t, name), "#")
		}

		for _, text := range found {
			texts = append(texts, productText{name, text})
		}
		return nil
	})
	require.NoError(t, err)
	return texts
}

func linesWithoutComments(text, comment string) []string {
	return slices.DeleteFunc(strings.Split(text, "\n"), func(line string) bool {
		return strings.HasPrefix(strings.TrimSpace(line), comment)
	})
}

// goStrings returns the string literals of a file. Those that are joined with + count as one.
func goStrings(t *testing.T, name string) []string {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
	require.NoError(t, err)

	var found []string
	joined := map[ast.Node]bool{}
	ast.Inspect(file, func(node ast.Node) bool {
		if !joined[node] {
			if text := joinStrings(node, joined); strings.ReplaceAll(text, computed, "") != "" {
				found = append(found, text)
			}
		}
		return true
	})
	return found
}

// joinStrings returns the text of a literal or a sum, and marks the nodes that it has used.
func joinStrings(node ast.Node, joined map[ast.Node]bool) string {
	switch n := node.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			joined[n] = true
			return text
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			joined[n] = true
			return joinStrings(n.X, joined) + joinStrings(n.Y, joined)
		}
	}
	return computed
}
