package repotest_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/namespace"
)

// productFiles returns the text of the files with an extension that are part of the product, by path.
func productFiles(t *testing.T, extension string) map[string]string {
	t.Helper()
	skipped := []string{"test/peers", "deploy", "examples", "pg/pgtest", "internal/testkit", "test"}
	files := map[string]string{}

	err := filepath.WalkDir(".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && name != "." && (entry.Name()[0] == '.' || entry.Name() == "testdata"):
			return fs.SkipDir
		case entry.IsDir() && slices.Contains(skipped, name):
			return fs.SkipDir
		case filepath.Ext(name) != extension || strings.HasSuffix(name, "_test.go"):
			return nil
		}

		text, err := os.ReadFile(name)
		files[name] = string(text)
		return err
	})
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

// A spelling that the rewriting misses, such as "waggle".queue, would reach the default installation from another one.
func TestEverySchemaNameInSQLIsRewritten(t *testing.T) {
	t.Parallel()
	other, err := namespace.Parse("other")
	require.NoError(t, err)

	comment := regexp.MustCompile(`(?m)^\s*--.*$`)
	notTheSchema := regexp.MustCompile("(current_setting|set_config)\\('waggle\\.|'/waggle'|'waggle/other '|" +
		"\\^waggle|`waggle |'waggle (doctor|needs)|older waggle schema|waggle-delay-ms")
	leftover := regexp.MustCompile(`(?i).*\bwaggle\b.*`)

	for name, text := range productFiles(t, ".sql") {
		rewritten := other.SQL(comment.ReplaceAllString(text, ""))
		assert.Empty(t, leftover.FindAllString(notTheSchema.ReplaceAllString(rewritten, ""), -1),
			"%s: use a form that internal/storage/namespace lists", name)
	}
}

// Only statement text is rewritten. A table name in a parameter or a message needs namespace.Name.Table.
func TestGoCodeNamesNoTableOfTheDefaultSchema(t *testing.T) {
	t.Parallel()
	// These files pass their text through namespace.Name.SQL, or send it as a statement.
	rewritten := []string{
		"client/outbox/outbox.go", "cli/codes/table.go", "pg/internal/pgsettings/check.go", "pg/schema/index.go",
		"pg/schema/leftovers.go", "pg/schema/locks.go", "pg/schema/print.go", "pg/schema/shape.go",
	}

	var tables []string
	creates := regexp.MustCompile(`create table if not exists waggle\.(\w+)`)
	for _, text := range productFiles(t, ".sql") {
		for _, match := range creates.FindAllStringSubmatch(text, -1) {
			tables = append(tables, match[1])
		}
	}
	require.Contains(t, tables, "outbox")
	namesTable := regexp.MustCompile(`(^|[^/\w])waggle\.((` + strings.Join(tables, "|") + `)\b|%|"$)|waggle_outbox\b`)

	for name, text := range productFiles(t, ".go") {
		if slices.Contains(rewritten, name) || !strings.Contains(text, "waggle") {
			continue
		}
		for _, literal := range stringLiterals(text) {
			if name == "client/task/tracing.go" && literal == `"waggle.task"` {
				continue // the attribute of a span
			}
			assert.NotRegexp(t, namesTable, literal, "%s: build the name from DB.Schema()", name)
		}
	}
}

func stringLiterals(source string) (literals []string) {
	var tokens scanner.Scanner
	tokens.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	for {
		_, kind, text := tokens.Scan()
		if kind == token.EOF {
			return literals
		}
		if kind == token.STRING {
			literals = append(literals, text)
		}
	}
}

// A connection that pgx opens directly rewrites nothing.
func TestConnectionsAreOpenedThroughPgconnect(t *testing.T) {
	t.Parallel()
	// These send no statement that names a table.
	exempt := []string{"pg/local/launch.go", "pg/schema/private.go"}
	opens := regexp.MustCompile(`\b(pgx\.Connect|pgconn\.Connect|pgxpool\.New|sql\.Open)\w*\(`)

	for name, text := range productFiles(t, ".go") {
		if filepath.Dir(name) != "internal/storage/pgconnect" && !slices.Contains(exempt, name) {
			assert.Empty(t, opens.FindAllString(text, -1), "%s: use pg.Connect or pgconnect.Connect", name)
		}
	}
}
