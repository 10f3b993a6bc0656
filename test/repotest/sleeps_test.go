package repotest_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNoTestSleepsOnTheRealClock(t *testing.T) {
	t.Parallel()
	positions := token.NewFileSet()
	folders := map[string][]*ast.File{}
	for _, s := range readSources(t) {
		if s.isTest {
			file, err := parser.ParseFile(positions, s.file, nil, parser.SkipObjectResolution)
			require.NoError(t, err)
			folders[s.folder] = append(folders[s.folder], file)
		}
	}

	for _, files := range folders {
		for _, sleep := range realSleeps(files) {
			t.Errorf("%s sleeps on the real clock: see docs/internals/testing.md#time", positions.Position(sleep))
		}
	}
}

func TestRealSleepsAreFoundThroughHelpers(t *testing.T) {
	t.Parallel()
	const helpers = `package p
		func nap() { time.Sleep(1) }
		func bubble(test func()) { synctest.Test(t, func() { test() }) }
		func outer(test func()) { bubble(test) }
		func newStub() *stub { return nil }
		func (*stub) Pop() { time.Sleep(1) }
		var cases = []func(){nap}
	`
	for body, want := range map[string]int{
		"time.Sleep(1)":                      1,
		"<-time.After(1)":                    1,
		"nap()":                              1,
		"run(cases)":                         1,
		"serve(newStub())":                   1,
		"bubble(cases[0])":                   0,
		"synctest.Test(t, nap)":              0,
		"outer(func() { serve(newStub()) })": 0,
		"select { case <-done: case <-time.After(1): }": 0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", helpers+"func TestIt() {"+body+"}", 0)
		require.NoError(t, err)
		require.Len(t, realSleeps([]*ast.File{file}), want, body)
	}
}

var testEntry = regexp.MustCompile(`^(Test|Benchmark|Fuzz|Example)`)

// realSleeps returns the sleeps that a package's tests reach without entering a synctest bubble. It follows names and
// does not check types: code that names a type reaches all of its methods.
func realSleeps(files []*ast.File) []token.Pos {
	search := &sleepSearch{unvisited: map[string][]ast.Node{}, bubbles: bubbleStarters(files)}
	for _, file := range files {
		for _, declaration := range file.Decls {
			search.declare(declaration)
		}
	}

	for name := range search.unvisited {
		if testEntry.MatchString(name) {
			search.follow(name)
		}
	}
	return search.found
}

// sleepSearch walks the code that runs on the real clock.
type sleepSearch struct {
	// unvisited holds the top-level declarations by name, and methods by the name of their type.
	unvisited map[string][]ast.Node
	bubbles   map[string]bool
	found     []token.Pos
}

func (s *sleepSearch) declare(node ast.Node) {
	var names []*ast.Ident
	switch node := node.(type) {
	case *ast.GenDecl:
		for _, spec := range node.Specs {
			s.declare(spec)
		}
	case *ast.ValueSpec:
		names = node.Names
	case *ast.TypeSpec:
		names = append(names, node.Name)
	case *ast.FuncDecl:
		names = append(names, functionOrReceiver(node))
	}

	for _, name := range names {
		s.unvisited[name.Name] = append(s.unvisited[name.Name], node)
	}
}

func functionOrReceiver(function *ast.FuncDecl) *ast.Ident {
	if function.Recv != nil {
		for node := range ast.Preorder(function.Recv.List[0].Type) {
			if name, ok := node.(*ast.Ident); ok {
				return name
			}
		}
	}
	return function.Name
}

func (s *sleepSearch) follow(name string) {
	declarations := s.unvisited[name]
	delete(s.unvisited, name)
	for _, declaration := range declarations {
		if !s.startsBubble(declaration) {
			ast.Inspect(declaration, s.visit)
		}
	}
}

// startsBubble judges a declaration as a whole, because tests often define their cases outside the bubble.
func (s *sleepSearch) startsBubble(declaration ast.Node) bool {
	for node := range ast.Preorder(declaration) {
		if s.bubbles[calledName(node)] {
			return true
		}
	}
	return false
}

func (s *sleepSearch) visit(node ast.Node) bool {
	switch node := node.(type) {
	case *ast.Ident:
		s.follow(node.Name)
	case *ast.SelectorExpr:
		if types.ExprString(node) == "time.Sleep" {
			s.found = append(s.found, node.Pos())
		}
		ast.Inspect(node.X, s.visit)
		return false
	case *ast.UnaryExpr:
		if node.Op == token.ARROW && calledName(node.X) == "time.After" {
			s.found = append(s.found, node.Pos())
		}
	case *ast.CommClause: // a timer in a select bounds the wait for an event
		for _, statement := range node.Body {
			ast.Inspect(statement, s.visit)
		}
		return false
	}
	return true
}

// bubbleStarters returns synctest.Test, and the helpers that take a function and call a bubble starter.
func bubbleStarters(files []*ast.File) map[string]bool {
	callers := map[string][]string{}
	for _, file := range files {
		for _, declaration := range file.Decls {
			helper, ok := declaration.(*ast.FuncDecl)
			if !ok || !slices.ContainsFunc(helper.Type.Params.List, isFunctionParameter) {
				continue
			}
			for node := range ast.Preorder(helper) {
				if name := calledName(node); name != "" {
					callers[name] = append(callers[name], helper.Name.Name)
				}
			}
		}
	}

	starters := map[string]bool{}
	for pending := []string{"synctest.Test"}; len(pending) > 0; pending = pending[1:] {
		if name := pending[0]; !starters[name] {
			starters[name] = true
			pending = append(pending, callers[name]...)
		}
	}
	return starters
}

func isFunctionParameter(parameter *ast.Field) bool {
	_, ok := parameter.Type.(*ast.FuncType)
	return ok
}

// calledName returns the function of a call as it is written, or "" for any other node.
func calledName(node ast.Node) string {
	if call, ok := node.(*ast.CallExpr); ok {
		return types.ExprString(call.Fun)
	}
	return ""
}
