package plantest

import (
	"flag"
	"maps"
	"os"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	root      = flag.String("root", "../..", "the source tree whose statements are checked")
	only      = flag.String("only", "", "check only the statements whose paths match this regular expression")
	showPlans = flag.Bool("plans", false, "print the plan of each finding")
)

func TestEveryStatementHasABoundedPlan(t *testing.T) {
	t.Parallel()
	selected, err := regexp.Compile(*only)
	require.NoError(t, err)

	tree := os.DirFS(*root)
	statements := findStatements(t, tree)
	statements = slices.DeleteFunc(statements, func(s statement) bool { return !selected.MatchString(s.name) })
	require.NotEmpty(t, statements)

	c := newChecker(t, tree)
	failures := c.check(statements)
	for _, name := range slices.Sorted(maps.Keys(failures)) {
		for _, failure := range failures[name] {
			t.Errorf("%s: %s", name, failure)
		}
	}
	t.Logf("%d of %d statements fail on PostgreSQL %s; docs/internals/tables.md has the rules",
		len(failures), len(statements), c.conn.PgConn().ParameterStatus("server_version"))
}
