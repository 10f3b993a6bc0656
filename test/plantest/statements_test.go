package plantest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// statement is an SQL file, or a Go string with SQL.
type statement struct {
	// name is the path, followed by the line for a Go string.
	name string
	text string
	// forms are the texts that reach the server.
	forms []string
	// planners names those that it may run under.
	planners []string
}

// notChecked lists the paths whose SQL the product does not run as statements.
var notChecked = map[string]string{
	"cli/bench":                       "benchmarks",
	"bin":                             "installed tools",
	"clients":                         "copies of client/inbox/sql",
	"cli/codes":                       "queries that are suggested to operators",
	"deploy":                          "scripts and tests",
	"examples":                        "applications with their own tables",
	"internal/testkit":                "fixtures",
	"pg/pgtest":                       "fixtures",
	"pg/schema/print.go":              "a migration script for psql",
	"pg/schema/sql/script_create.sql": "a migration script for psql",
	"pg/schema/sql/script_floor.sql":  "a migration script for psql",
	"pg/schema/sql/watch_client.sql":  "a DO block that changes a setting",
	"pg/schema/steps":                 "migrations, which run once on older schemas",
	"test":                            "tests",
}

// findStatements returns every statement in a source tree.
func findStatements(t *testing.T, tree fs.FS) []statement {
	t.Helper()
	var found []statement
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}

		base := entry.Name()
		skipped := notChecked[name] != "" || base[0] == '.' || base == "testdata" || base == "node_modules"
		switch {
		case skipped && entry.IsDir():
			return fs.SkipDir
		case skipped, strings.HasSuffix(name, "_test.go"):
		case path.Ext(name) == ".sql":
			found = append(found, statement{name: name, text: readFile(t, tree, name)})
		case path.Ext(name) == ".go":
			found = append(found, goStatements(t, name, readFile(t, tree, name))...)
		}
		return nil
	})
	require.NoError(t, err)

	assignPlanners(t, tree, found)
	return expand(t, tree, found)
}

func readFile(t *testing.T, tree fs.FS, name string) string {
	t.Helper()
	text, err := fs.ReadFile(tree, name)
	require.NoError(t, err)
	return string(text)
}

var (
	literalOrComment = regexp.MustCompile(`('[^']*')|--.*`)
	startsQuery      = regexp.MustCompile(`(?i)^[\s(]*(select|insert|update|delete|merge|with)\s`)
	namesTable       = regexp.MustCompile(`(?i)(from|join|into|update)\s+waggle\.`)
	utility          = regexp.MustCompile(`(?i)^\s*($|(alter|analyze|begin|commit|create|drop|lock|set|show|vacuum)\b)`)
)

func withoutComments(sql string) string { return literalOrComment.ReplaceAllString(sql, "$1") }

func hasNoPlan(sql string) bool { return utility.MatchString(sql) }

// goStatements returns the strings of a Go file that are queries of waggle's tables.
func goStatements(t *testing.T, name, source string) []statement {
	t.Helper()
	if !strings.Contains(source, "waggle.") {
		return nil
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	require.NoError(t, err)

	var found []statement
	ast.Inspect(file, func(n ast.Node) bool {
		text := stringValue(n)
		if !namesTable.MatchString(text) || !startsQuery.MatchString(withoutComments(text)) {
			return true
		}
		found = append(found, statement{name: fmt.Sprintf("%s:%d", name, positions.Position(n.Pos()).Line), text: text})
		return false
	})
	return found
}

// stringValue joins string literals. Any other operand becomes a placeholder, which needs an entry in templates.
func stringValue(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			return text
		}
	case *ast.BinaryExpr:
		return stringValue(n.X) + stringValue(n.Y)
	}
	return "{}"
}

var declaration = regexp.MustCompile(`^-- scans (\w+): \S`)

// declared returns the tables that the statement's header allows it to scan.
func (s statement) declared() []string {
	var tables []string
	for line := range strings.Lines(s.text) {
		if !strings.HasPrefix(line, "--") {
			break
		}
		if match := declaration.FindStringSubmatch(line); match != nil {
			tables = append(tables, match[1])
		}
	}
	return tables
}

// mentions reports whether the statement may use the table.
func (s statement) mentions(table string) bool {
	return slices.ContainsFunc(s.forms, func(form string) bool { return strings.Contains(form, table) })
}
