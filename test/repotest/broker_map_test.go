package repotest_test

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// goSources returns the text of each file of a package but its tests, by name.
func goSources(t *testing.T, folder string) map[string]string {
	paths, err := filepath.Glob(folder + "/*.go")
	require.NoError(t, err)

	sources := map[string]string{}
	for _, path := range paths {
		if !strings.HasSuffix(path, "_test.go") {
			text, err := os.ReadFile(path)
			require.NoError(t, err)
			sources[filepath.Base(path)] = string(text)
		}
	}
	return sources
}

var goFileName = regexp.MustCompile(`\w+\.go\b`)

func TestTheBrokerMapsEachOfItsFilesOnce(t *testing.T) {
	t.Parallel()
	sources := goSources(t, "broker")
	_, fileMap, found := strings.Cut(sources["doc.go"], "// # Files")
	require.True(t, found)

	files := slices.Collect(maps.Keys(sources))
	require.ElementsMatch(t, files, goFileName.FindAllString(fileMap, -1), "update the map in broker/doc.go")
}

func TestOnlyItsOwnersTakeTheWatchLock(t *testing.T) {
	t.Parallel()
	sources := goSources(t, "broker")
	_, section, found := strings.Cut(sources["doc.go"], "// The owners of watch.mu:\n//\n")
	require.True(t, found)
	section, _, _ = strings.Cut(section, "\n//\n")

	takesLock := regexp.MustCompile(`\b(w|watch)\.(mu\.\w|serveAndUnlock)`)
	var takers []string
	for name, text := range sources {
		if takesLock.MatchString(text) {
			takers = append(takers, name)
		}
	}
	require.ElementsMatch(t, goFileName.FindAllString(section, -1), takers, "add a method to one of the owners")
}
