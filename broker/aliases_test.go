package broker

import (
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/printer"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// `go doc` does not follow aliases, so the comment of each alias repeats its type's comment and exported members.
func TestReferenceOfAliases(t *testing.T) {
	current, err := os.ReadFile("aliases.go")
	require.NoError(t, err)

	packages := map[string]*doc.Package{}
	positions := token.NewFileSet()
	alias := regexp.MustCompile(`(?m)(?:^//.*\n)*^(type \w+ = (\w+)\.(\w+))$`)
	wanted := alias.ReplaceAllStringFunc(string(current), func(text string) string {
		match := alias.FindStringSubmatch(text)
		declaration, folder, name := match[1], match[2], match[3]
		if packages[folder] == nil {
			packages[folder] = readPackageDoc(t, positions, filepath.Join("internal", folder))
		}

		types := packages[folder].Types
		at := slices.IndexFunc(types, func(declared *doc.Type) bool { return declared.Name == name })
		require.NotEqual(t, -1, at, declaration)
		return asComment(describeType(t, positions, types[at])) + declaration
	})

	if os.Getenv("UPDATE_DOCS") != "" {
		require.NoError(t, os.WriteFile("aliases.go", []byte(wanted), 0o600))
		return
	}
	require.Equal(t, wanted, string(current), "aliases.go is out of date: run `make docs`")
}

func readPackageDoc(t *testing.T, positions *token.FileSet, folder string) *doc.Package {
	paths, err := filepath.Glob(filepath.Join(folder, "*.go"))
	require.NoError(t, err)

	var files []*ast.File
	for _, path := range paths {
		file, err := parser.ParseFile(positions, path, nil, parser.ParseComments)
		require.NoError(t, err)
		files = append(files, file)
	}

	described, err := doc.NewFromFiles(positions, files, folder)
	require.NoError(t, err)
	return described
}

// describeType returns the type's comment, and an indented list of its fields and methods.
func describeType(t *testing.T, positions *token.FileSet, declared *doc.Type) string {
	internalName := regexp.MustCompile(`\b(contract|commit|dispatch|ack)\.`)
	source := func(node ast.Node) string {
		var text strings.Builder
		require.NoError(t, printer.Fprint(&text, positions, node))
		return internalName.ReplaceAllString(text.String(), "")
	}

	var members string
	switch shape := declared.Decl.Specs[0].(*ast.TypeSpec).Type.(type) {
	case *ast.StructType:
		for _, field := range shape.Fields.List {
			members += describeMember(namesOf(field)+" "+source(field.Type), field.Doc.Text())
		}
	case *ast.InterfaceType:
		for _, method := range shape.Methods.List {
			signature := strings.TrimPrefix(source(method.Type), "func")
			members += describeMember(namesOf(method)+signature, method.Doc.Text())
		}
	default:
		members = describeMember(source(shape), "")
	}
	for _, method := range declared.Methods {
		signature := strings.TrimPrefix(source(method.Decl.Type), "func")
		members += describeMember(method.Name+signature, method.Doc)
	}

	if members == "" {
		return declared.Doc
	}
	return declared.Doc + "\n" + members
}

func namesOf(field *ast.Field) string {
	var names []string
	for _, name := range field.Names {
		names = append(names, name.Name)
	}
	return strings.Join(names, ", ")
}

// describeMember puts the comment beside the declaration, and wraps it.
func describeMember(declaration, comment string) string {
	const commentColumn, lastColumn = 30, 114
	line := strings.TrimSpace(declaration)
	if comment != "" {
		line = fmt.Sprintf("%-*s //", commentColumn, line)
	}

	var text string
	for word := range strings.FieldsSeq(comment) {
		if len(line)+1+len(word) > lastColumn {
			text += "\t" + line + "\n"
			line = strings.Repeat(" ", commentColumn) + " //"
		}
		line += " " + word
	}
	return text + "\t" + line + "\n"
}

func asComment(text string) string {
	var comment strings.Builder
	for line := range strings.Lines(text) {
		comment.WriteString("//")
		if line != "\n" && line[0] != '\t' {
			comment.WriteString(" ")
		}
		comment.WriteString(line)
	}
	return comment.String()
}
