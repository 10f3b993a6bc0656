package wiretap

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// sqlFolders are the folders of the module that have statements.
var sqlFolders = []string{"pg", "broker", "feature", "api", "internal", "feature/admin/store", "feature/spool/store"}

// FileNames maps the first line of each .sql file to its name. Variants of a statement differ only in later lines.
func FileNames(t testing.TB) map[string]string {
	t.Helper()
	names := map[string]string{}
	add := func(path string, _ fs.DirEntry, err error) error {
		name, isSQL := strings.CutSuffix(filepath.Base(path), ".sql")
		if err != nil || !isSQL {
			return err
		}

		text, err := os.ReadFile(path)
		names[firstLine(string(text))] = name
		return err
	}

	for _, folder := range sqlFolders {
		require.NoError(t, filepath.WalkDir(testkit.Path(t, folder), add))
	}
	return names
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(text, "\n")
	return line
}
