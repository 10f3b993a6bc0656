package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// module holds those of a module's packages that other modules can import.
type module struct {
	selected []*types.Package // match the patterns
	public   []*types.Package // the selected ones and their dependencies
}

// source is a package as `go list` describes it.
type source struct {
	ImportPath, Name, Dir string
	GoFiles               []string
	ImportMap             map[string]string
	DepOnly               bool
	Module                struct{ Main bool }
}

// load type-checks the declarations of packages and their dependencies. That is much faster than compiling them.
func load(folder string, patterns []string) (module, error) {
	command := exec.Command("go", append([]string{"list", "-buildvcs=false", "-deps", "-json"}, patterns...)...)
	command.Dir = folder
	command.Env = append(command.Environ(), "CGO_ENABLED=0")
	command.Stderr = os.Stderr
	output, err := command.Output()
	if err != nil {
		return module{}, fmt.Errorf("list the packages in %s: %w", folder, err)
	}

	var loaded module
	positions := token.NewFileSet()
	checked := map[string]*types.Package{}
	decoder := json.NewDecoder(bytes.NewReader(output))
	for decoder.More() { // dependencies come first
		var s source
		if err := decoder.Decode(&s); err != nil {
			return module{}, fmt.Errorf("decode the list of packages: %w", err)
		}
		pkg, err := s.check(positions, checked)
		if err != nil {
			return module{}, fmt.Errorf("check %s: %w", s.ImportPath, err)
		}
		checked[s.ImportPath] = pkg

		if !s.Module.Main || s.Name == "main" || isInternal(pkg) {
			continue
		}
		loaded.public = append(loaded.public, pkg)
		if !s.DepOnly {
			loaded.selected = append(loaded.selected, pkg)
		}
	}
	return loaded, nil
}

func (s source) check(positions *token.FileSet, checked map[string]*types.Package) (*types.Package, error) {
	if s.ImportPath == "unsafe" {
		return types.Unsafe, nil
	}

	var files []*ast.File
	for _, name := range s.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(s.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}

	config := types.Config{IgnoreFuncBodies: true, Importer: importer{checked: checked, vendored: s.ImportMap}}
	return config.Check(s.ImportPath, positions, files, nil)
}

type importer struct {
	checked  map[string]*types.Package
	vendored map[string]string
}

// Import returns a package that has been checked already.
func (i importer) Import(path string) (*types.Package, error) {
	if actual, isVendored := i.vendored[path]; isVendored {
		path = actual
	}
	return i.checked[path], nil
}

func isInternal(pkg *types.Package) bool { return strings.Contains(pkg.Path()+"/", "/internal/") }
