// Package sqlfs indexes embedded SQL files by base name, so that a statement keeps its name in any folder.
package sqlfs

import (
	"fmt"
	"io/fs"
	"strings"
)

// Index maps a statement name (the file name without ".sql") to its text.
type Index map[string]string

// Load reads every .sql file below the root of files. Two files with the same name are an error.
func Load(files fs.FS) (Index, error) {
	index, paths := Index{}, map[string]string{}
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, isSQL := strings.CutSuffix(entry.Name(), ".sql")
		if !isSQL || entry.IsDir() {
			return nil
		}
		if other, taken := paths[name]; taken {
			return fmt.Errorf("statement %q is defined in both %s and %s: rename one", name, other, path)
		}
		text, err := fs.ReadFile(files, path)
		index[name], paths[name] = string(text), path
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("load SQL files: %w", err)
	}
	return index, nil
}

// MustLoad is Load for embedded files, where an error is a build mistake.
func MustLoad(files fs.FS) Index {
	index, err := Load(files)
	if err != nil {
		panic(err)
	}
	return index
}

// Text returns the named statement. It panics if there is none.
func (i Index) Text(name string) string {
	text, found := i[name]
	if !found {
		panic(fmt.Sprintf("no SQL file named %s.sql", name))
	}
	return text
}
