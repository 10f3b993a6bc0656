package pg

import (
	"go/ast"
	"go/build"
	"go/constant"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The type checker gives a literal the type of the parameter, variable or slice that receives it, so this finds every name
// however indirectly it reaches statement.
func TestStatementNames(t *testing.T) {
	t.Parallel()
	positions := token.NewFileSet()
	pkg, files, info := typeCheck(t, positions)
	plain, prepared := pkg.Scope().Lookup("statementName").Type(), pkg.Scope().Lookup("preparedName").Type()
	isName := func(e ast.Expr) bool { return info.TypeOf(e) == plain || info.TypeOf(e) == prepared }

	sendable := slices.Concat(flushStatements, producerStatements, objectStatements)
	used := map[string]bool{}
	for expr, typed := range info.Types {
		if typed.Value == nil || !isName(expr) {
			continue
		}
		name, at := constant.StringVal(typed.Value), positions.Position(expr.Pos())
		used[name] = true
		if _, found := statements[name]; !found {
			t.Errorf("%s: no SQL file named %s.sql", at, name)
		} else if typed.Type == prepared && !slices.Contains(sendable, statementName(name)) {
			t.Errorf("%s: %s is sent in a flush but missing from flushStatements", at, name)
		}
	}
	for name := range statements {
		if !used[name] {
			t.Errorf("%s.sql is unused", name)
		}
	}

	for _, file := range files {
		for node := range ast.Preorder(file) {
			computed := false
			switch n := node.(type) {
			case *ast.CallExpr:
				computed = info.Types[n.Fun].IsType() && isName(n) && info.Types[n].Value == nil && !isName(n.Args[0])
			case *ast.BinaryExpr:
				computed = isName(n)
			case *ast.SliceExpr:
				computed = isName(n)
			case *ast.AssignStmt:
				computed = n.Tok == token.ADD_ASSIGN && isName(n.Lhs[0])
			}
			if computed {
				t.Errorf("%s: a computed statement name cannot be checked; use a constant", positions.Position(node.Pos()))
			}
		}
	}
}

// typeCheck loads this package without its tests. Imports come from the build cache.
func typeCheck(t *testing.T, positions *token.FileSet) (*types.Package, []*ast.File, *types.Info) {
	t.Helper()
	source, err := build.ImportDir(".", 0)
	require.NoError(t, err)
	var files []*ast.File
	for _, name := range source.GoFiles {
		file, err := parser.ParseFile(positions, name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, file)
	}
	list := exec.CommandContext(t.Context(), "go", append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, source.Imports...)...)
	list.Stderr = t.Output()
	listed, err := list.Output()
	require.NoError(t, err)
	exports := map[string]string{}
	for line := range strings.Lines(string(listed)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	open := func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }
	config := types.Config{Importer: importer.ForCompiler(positions, "gc", open)}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	pkg, err := config.Check("pg", positions, files, info)
	require.NoError(t, err)
	return pkg, files, info
}
