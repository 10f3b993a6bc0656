package plantest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// signs show in the source of a function which planner its statements run under.
var signs = map[string]*regexp.Regexp{
	indexed: regexp.MustCompile(`\.(probes|flushes|bundles)\b|ReadIndexed|\b(BundleTx|AckTx)\b|` +
		`[*&](pg\.)?(Flush|Bundle)\b`),
	general: regexp.MustCompile(`\.(pool|Pool\(\)|General\(\))[.,})]|pg\.(Read|ReadValue|Exec)[(\[]|\bAckTx\b|` +
		`\b(d|db|DB)\.[wW]rite\w*\(|\bExec\(ctx, d,`),
	job:     regexp.MustCompile(`\bFenced\b|\.[dD]o\(ctx`),
	survey:  regexp.MustCompile(`\.Look\(ctx|"leader_job_settings"\), "0", true`),
	tiering: regexp.MustCompile(`\bw Writer\b`),
	single:  regexp.MustCompile(`\*(pg\.)?(Examination|Migration)\b`),
}

// anyPool is for a statement whose callers show no sign.
var anyPool = []string{indexed, general, job}

// definition is a function, or a variable or constant of a package.
type definition struct {
	name string
	// uses has its identifiers, and its strings with their quotes.
	uses     map[string]bool
	planners []string
}

// callers are the definitions that can name the statements of one package.
type callers []*definition

// assignPlanners follows each statement's name up through its callers, until they show which planner they use.
func assignPlanners(t *testing.T, tree fs.FS, statements []statement) {
	t.Helper()
	packages := map[string]callers{}
	for i, s := range statements {
		folder, _, _ := strings.Cut(path.Dir(s.name)+"/", "/sql/")
		folder = path.Clean(folder)
		if packages[folder] == nil {
			packages[folder] = readDefinitions(t, tree, folder)
			if path.Base(folder) == "store" {
				packages[folder] = append(packages[folder], readDefinitions(t, tree, path.Dir(folder))...)
			}
		}

		quoted := `"` + strings.TrimSuffix(path.Base(s.name), ".sql") + `"`
		planners := packages[folder].plannersOf(quoted, map[*definition]bool{})
		if len(planners) == 0 { // the callers only call each other
			planners = anyPool
		}
		statements[i].planners = slices.Compact(slices.Sorted(slices.Values(planners)))
	}
}

// plannersOf returns the planners of all definitions that use a name.
func (c callers) plannersOf(name string, visited map[*definition]bool) []string {
	var planners []string
	used := false
	for _, d := range c {
		if !d.uses[name] {
			continue
		}
		used = true

		planners = append(planners, d.planners...)
		if len(d.planners) == 0 && !visited[d] {
			visited[d] = true
			planners = append(planners, c.plannersOf(d.name, visited)...)
		}
	}
	if !used {
		return anyPool
	}
	return planners
}

func readDefinitions(t *testing.T, tree fs.FS, folder string) callers {
	t.Helper()
	names, err := fs.Glob(tree, folder+"/*.go")
	require.NoError(t, err)

	var found callers
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		source := readFile(t, tree, name)
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.SkipObjectResolution)
		require.NoError(t, err)

		ast.Inspect(file, func(n ast.Node) bool {
			var defined *ast.Ident
			switch n := n.(type) {
			case *ast.FuncDecl:
				defined = n.Name
			case *ast.ValueSpec:
				defined = n.Names[0]
			default:
				return true
			}
			found = append(found, newDefinition(defined, n, source[n.Pos()-file.FileStart:n.End()-file.FileStart]))
			return false
		})
	}
	return found
}

func newDefinition(name *ast.Ident, body ast.Node, source string) *definition {
	d := &definition{name: name.Name, uses: map[string]bool{}}
	for planner, sign := range signs {
		if sign.MatchString(source) {
			d.planners = append(d.planners, planner)
		}
	}

	ast.Inspect(body, func(n ast.Node) bool {
		if literal, ok := n.(*ast.BasicLit); ok {
			d.uses[literal.Value] = true
		}
		if identifier, ok := n.(*ast.Ident); ok && identifier != name {
			d.uses[identifier.Name] = true
		}
		return true
	})
	return d
}
