package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// modules are the folders of the modules whose tests the runner knows.
var modules = []string{".", "./test"}

// repositoryChecks has the tests of the files that belong to no package: the manual, deploy and the Makefile.
const repositoryChecks = "./test/repotest"

// packageList holds the folders of packages that have tests, such as ./broker and ./test/repotest.
type packageList []string

func listPackages(ctx context.Context, goCommand, root string) (packageList, error) {
	// -e keeps a package with a syntax error in the list, so that its test run reports the error.
	const format = "{{if or .TestGoFiles .XTestGoFiles .InvalidGoFiles}}{{.ImportPath}}{{end}}"
	var all packageList
	for _, module := range modules {
		list := exec.CommandContext(ctx, goCommand, "list", "-e", "-find", "-f", format, "./...")
		list.Dir = filepath.Join(root, module)
		list.Stderr = os.Stderr
		output, err := list.Output()
		if err != nil {
			return nil, fmt.Errorf("list the packages in %s: %w", module, err)
		}
		for importPath := range strings.FieldsSeq(string(output)) {
			all = append(all, folderOf(importPath))
		}
	}
	return all, nil
}

// folderOf writes an import path or a relative path as a folder that begins with a dot.
func folderOf(name string) string {
	name = path.Clean(name)
	if name == "." || name == "waggle" {
		return "."
	}
	return "./" + strings.TrimPrefix(name, "waggle/")
}

func moduleOf(folder string) string {
	if matches("./test/...", folder) {
		return "./test"
	}
	return "."
}

// matches follows the go command, except that ./... also covers the module in test.
func matches(pattern, folder string) bool {
	top, recursive := strings.CutSuffix(folderOf(pattern), "/...")
	return folder == top || recursive && strings.HasPrefix(folder, top+"/")
}

func matchesAny(patterns []string, folder string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return matches(pattern, folder) })
}

// choose returns the packages that match the patterns, in the order of the patterns. Each must match one or more.
func (l packageList) choose(patterns []string) (packageList, error) {
	var chosen packageList
	for _, pattern := range patterns {
		matching := l.only(pattern)
		if len(matching) == 0 {
			return nil, fmt.Errorf("no package with tests matches %q; use a form like ./mesh/... or ./api", pattern)
		}
		chosen = append(chosen, matching.without(chosen...)...)
	}
	return chosen, nil
}

func (l packageList) only(patterns ...string) packageList {
	return l.filter(func(folder string) bool { return matchesAny(patterns, folder) })
}

func (l packageList) without(patterns ...string) packageList {
	return l.filter(func(folder string) bool { return !matchesAny(patterns, folder) })
}

func (l packageList) filter(keep func(folder string) bool) packageList {
	return slices.DeleteFunc(slices.Clone(l), func(folder string) bool { return !keep(folder) })
}

// mentioning returns the packages with a test file that contains the text.
func (l packageList) mentioning(root, text string) (packageList, error) {
	var found packageList
	for _, folder := range l {
		entries, err := os.ReadDir(filepath.Join(root, folder))
		if err != nil {
			return nil, err
		}
		for _, entry := range entries {
			if !strings.HasSuffix(entry.Name(), "_test.go") {
				continue
			}
			source, err := os.ReadFile(filepath.Join(root, folder, entry.Name()))
			if err != nil {
				return nil, err
			}
			if strings.Contains(string(source), text) {
				found = append(found, folder)
				break
			}
		}
	}
	return found, nil
}

// changed returns the packages with files that differ from the last commit, including new and deleted files.
func (l packageList) changed(ctx context.Context, root string) (packageList, error) {
	var files []string
	for _, arguments := range [][]string{
		{"diff", "-z", "--name-only", "--no-renames", "--relative", "HEAD"},
		{"ls-files", "-z", "--others", "--exclude-standard"},
	} {
		git := exec.CommandContext(ctx, "git", arguments...)
		git.Dir = root
		output, err := git.Output()
		if err != nil {
			return nil, fmt.Errorf("git %s: %w", arguments[0], err)
		}
		files = append(files, strings.FieldsFunc(string(output), func(r rune) bool { return r == 0 })...)
	}

	var owners []string
	for _, file := range files {
		owners = append(owners, l.ownerOf(file))
	}
	return l.only(owners...), nil
}

// ownerOf returns the nearest package with tests at or above a file, so that SQL, test data and store packages count
// for the feature that they belong to.
func (l packageList) ownerOf(file string) string {
	for folder := path.Dir(file); folder != "."; folder = path.Dir(folder) {
		if slices.Contains(l, "./"+folder) {
			return "./" + folder
		}
	}
	return repositoryChecks
}
