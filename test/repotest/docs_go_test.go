package repotest_test

import (
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// Every go block of the documents is type-checked, in one of three ways:
//
//   - A block with a package clause is a whole file, and is checked as it is, with the other whole files of its page.
//   - Any other block is a fragment: either declarations, or the statements of a function that returns an error. It
//     may use the imports and names of goPrelude, and what the other blocks of its page declare at their top level.
//     It may leave variables unused.
//   - A block that quotes a file in examples/ is compiled there, and is not checked again.
const goPrelude = "test/repotest/testdata/docs_prelude.go"

// otherModules matches the Kafka clients that this module does not depend on. `make test-kafka` runs their blocks.
var otherModules = regexp.MustCompile(`\b(sarama|kafka)\.[A-Z]`)

var packageClause = regexp.MustCompile(`(?m)^package \w+$`)

// goBlock is a parsed go block of a page.
type goBlock struct {
	file *ast.File
	// whole is set if the block has its own package clause and imports.
	whole bool
	// quoted is set if the block is part of a file in examples/.
	quoted bool
}

// goChecker parses and type-checks go blocks.
type goChecker struct {
	positions *token.FileSet
	prelude   *ast.File
	// header is the package clause and the imports of the prelude.
	header string
	// examples is the source in examples/, with all white space reduced to single spaces.
	examples string
}

func newGoChecker(t *testing.T) *goChecker {
	t.Helper()

	source := readFile(t, goPrelude)
	positions := token.NewFileSet()
	prelude, err := parser.ParseFile(positions, goPrelude, source, 0)
	require.NoError(t, err)
	endOfImports := positions.Position(prelude.Decls[0].End()).Offset

	var examples strings.Builder
	err = fs.WalkDir(os.DirFS("."), "examples", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".go") {
			examples.WriteString(readFile(t, name))
		}
		return err
	})
	require.NoError(t, err)

	return &goChecker{
		positions: positions,
		prelude:   prelude,
		header:    source[:endOfImports] + "\n",
		examples:  withSingleSpaces(examples.String()),
	}
}

func withSingleSpaces(text string) string { return strings.Join(strings.Fields(text), " ") }

// parsePage returns the go blocks of a page, and the syntax errors of those that it leaves out.
func (g *goChecker) parsePage(page document) (blocks []goBlock, problems []string) {
	for _, match := range fence.FindAllStringSubmatchIndex(page.text, -1) {
		language, code := page.text[match[2]:match[3]], page.text[match[4]:match[5]]
		if language != "go" || otherModules.MatchString(code) {
			continue
		}

		block := goBlock{
			whole:  packageClause.MatchString(code),
			quoted: strings.Contains(g.examples, withSingleSpaces(code)),
		}

		// The directive makes errors name the line of the page.
		line := strings.Count(page.text[:match[4]], "\n") + 1
		code = fmt.Sprintf("//line %s:%d\n%s", page.path, line, code)

		var err error
		block.file, err = g.parseBlock(code, block.whole)
		switch {
		case err == nil:
			blocks = append(blocks, block)
		case !block.quoted:
			problems = append(problems, err.Error())
		}
	}
	return blocks, problems
}

func (g *goChecker) parseBlock(code string, whole bool) (*ast.File, error) {
	if whole {
		return parser.ParseFile(g.positions, "", code, 0)
	}

	if declarations, err := parser.ParseFile(g.positions, "", g.header+code, 0); err == nil {
		return declarations, nil
	}
	return parser.ParseFile(g.positions, "", g.header+"func _() error {\n"+code+"return nil\n}\n", 0)
}

// importerFor builds all packages that the blocks import, with one go command.
func (g *goChecker) importerFor(t *testing.T, blocks []goBlock) types.Importer {
	t.Helper()

	imports := slices.Clone(g.prelude.Imports)
	for _, block := range blocks {
		imports = append(imports, block.file.Imports...)
	}
	var paths []string
	for _, spec := range imports {
		paths = append(paths, strings.Trim(spec.Path.Value, `"`))
	}
	slices.Sort(paths)

	arguments := append([]string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}, slices.Compact(paths)...)
	list := exec.CommandContext(t.Context(), "go", arguments...)
	list.Stderr = t.Output()
	output, err := list.Output()
	require.NoError(t, err)

	exportFiles := map[string]string{}
	for line := range strings.Lines(string(output)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exportFiles[path] = file
	}
	return importer.ForCompiler(g.positions, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exportFiles[path])
	})
}

// check returns the type errors of the block at an index of its page.
func (g *goChecker) check(packages types.Importer, page []goBlock, index int) []string {
	block := page[index]
	if block.quoted {
		return nil
	}

	// The first declaration of a name wins, so the nearest earlier block comes first and the prelude last.
	others := slices.Clone(page[:index])
	slices.Reverse(others)
	others = append(others, page[index+1:]...)

	files := []*ast.File{block.file}
	for _, other := range others {
		if other.whole || !block.whole {
			files = append(files, other.file)
		}
	}
	if !block.whole && block.file != g.prelude {
		files = append(files, g.prelude)
	}

	var problems []string
	config := types.Config{Importer: packages, Error: func(err error) {
		problem, _ := err.(types.Error) //nolint:errorlint // go/types documents this dynamic type
		inBlock := g.positions.File(problem.Pos) == g.positions.File(block.file.Package)
		continuation := strings.HasPrefix(problem.Msg, "\t")
		unused := strings.Contains(problem.Msg, "and not used")
		if inBlock && !continuation && (block.whole || !unused) {
			problems = append(problems, err.Error())
		}
	}}
	_, _ = config.Check("main", g.positions, files, nil) // every error has been passed to config.Error
	return problems
}

func TestGoInTheDocumentsCompiles(t *testing.T) {
	t.Parallel()
	checker := newGoChecker(t)

	// An error in the prelude would hide those of the fragments that use the name.
	pages := [][]goBlock{{{file: checker.prelude}}}
	for _, page := range documents(t) {
		blocks, problems := checker.parsePage(page)
		for _, problem := range problems {
			t.Error(problem)
		}
		pages = append(pages, blocks)
	}

	all := slices.Concat(pages...)
	require.Greater(t, len(all), 20)
	packages := checker.importerFor(t, all)

	for _, page := range pages {
		for index := range page {
			for _, problem := range checker.check(packages, page, index) {
				t.Error(problem)
			}
		}
	}

	t.Run("mistakes are found", func(t *testing.T) {
		for code, expected := range map[string]string{
			"err := orders.Send(order)":                    "not enough arguments",
			"func f() { _ = worker.Config{Name: `a`} }":    "unknown field Name",
			"undeclared(ctx)":                              "undefined: undeclared",
			"package main\nfunc main() { fmt.Println(1) }": "undefined: fmt",
			"package main\nimport \"os\"":                  "imported and not used",
			"if err {":                                     "expected",
		} {
			blocks, problems := checker.parsePage(document{"page.md", "```go\n" + code + "\n```\n"})
			for index := range blocks {
				problems = append(problems, checker.check(packages, blocks, index)...)
			}
			require.Contains(t, strings.Join(problems, "\n"), expected)
			require.Contains(t, problems[0], "page.md:")
		}
	})
}
