package guards_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"waggle/internal/testkit"
)

// change is one entry of a table. Its paths start at the repository root.
type change struct {
	Name, File, Old, New, Package, Test string
}

// forEachTable runs a subtest for each file in testdata.
func forEachTable(t *testing.T, run func(*testing.T, []change)) {
	paths, err := filepath.Glob("testdata/*.yaml")
	require.NoError(t, err)
	require.NotEmpty(t, paths)

	for _, path := range paths {
		t.Run(strings.TrimSuffix(filepath.Base(path), ".yaml"), func(t *testing.T) {
			decoder := yaml.NewDecoder(strings.NewReader(readFile(t, path)))
			decoder.KnownFields(true)
			var changes []change
			require.NoError(t, decoder.Decode(&changes))
			run(t, changes)
		})
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

// apply returns the changed content of the file.
func (c change) apply(t *testing.T) string {
	t.Helper()
	original := readFile(t, testkit.Path(t, c.File))
	require.Equal(t, 1, strings.Count(original, c.Old), "%s: %s must contain %q exactly once", c.Name, c.File, c.Old)
	return strings.Replace(original, c.Old, c.New, 1)
}

func (c change) testExists(t *testing.T) bool {
	if c.isInClient() {
		return c.clientTestExists(t)
	}

	paths, err := filepath.Glob(testkit.Path(t, c.Package+"/*_test.go"))
	require.NoError(t, err)

	function, _, _ := strings.Cut(c.Test, "/")
	for _, path := range paths {
		if strings.Contains(readFile(t, path), "\nfunc "+function+"(") {
			return true
		}
	}
	return false
}

func TestTheTablesMatchTheSource(t *testing.T) {
	forEachTable(t, func(t *testing.T, changes []change) {
		for _, c := range changes {
			require.NotEqual(t, c.Old, c.New, c.Name)
			c.apply(t)
			require.True(t, c.testExists(t), "%s: %s has no %s", c.Name, c.Package, c.Test)
		}
	})
}

// maxChanges bounds all tables together. Each entry costs a build, and must follow every edit of the line it quotes.
const maxChanges = 400

func TestTheTablesStaySmall(t *testing.T) {
	total := 0
	forEachTable(t, func(_ *testing.T, changes []change) { total += len(changes) })
	require.LessOrEqual(t, total, maxChanges, "keep only entries for tenants, grants, fences and durability")
}
