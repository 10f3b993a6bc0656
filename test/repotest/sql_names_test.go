package repotest_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryQueryHasAFileAndEveryFileIsUsed(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`\bsqlText\((.*?)\)`)
	for _, folder := range []string{"pg/schema", "cli/bench"} {
		used := map[string]bool{}
		for _, text := range goSources(t, folder) {
			for _, match := range call.FindAllStringSubmatch(text, -1) {
				name, err := strconv.Unquote(match[1])
				require.NoError(t, err, "%s needs a literal", match[0])
				used[filepath.Join(folder, "sql", name+".sql")] = true
			}
		}

		files, err := filepath.Glob(folder + "/sql/*.sql")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		require.ElementsMatch(t, files, slices.Collect(maps.Keys(used)))
	}
}

func TestEachMigrationHasTheNameOfItsFile(t *testing.T) {
	t.Parallel()
	source := goSources(t, "internal/storage/migration")["migration.go"]
	constants := regexp.MustCompile(`(\w+) += (\d+)`).FindAllStringSubmatch(source, -1)
	require.NotEmpty(t, constants)

	for _, constant := range constants {
		files, err := filepath.Glob(fmt.Sprintf("pg/schema/steps/%04s_*.sql", constant[2]))
		require.NoError(t, err)
		names := strings.ReplaceAll(strings.Join(files, " "), "_", "")
		require.Contains(t, names, constant[2]+strings.ToLower(constant[1])+".sql")
	}
}

func TestStatementsOfStoresHaveFilesAndAreUsed(t *testing.T) {
	t.Parallel()
	call := regexp.MustCompile(`\bsql\("(\w+)"\)`)
	for _, folder := range []string{
		"pg/cluster", "pg/metricrows", "pg/traces", "feature/admin/store", "feature/spool/store",
		"broker/internal/commit/store", "broker/internal/logread/store", "broker/internal/manage/store",
		"broker/internal/topic/store", "broker/internal/txn/store",
	} {
		source := strings.Join(slices.Collect(maps.Values(goSources(t, folder))), "")
		for _, match := range call.FindAllStringSubmatch(source, -1) {
			require.FileExists(t, filepath.Join(folder, match[1]+".sql"))
		}

		files, err := filepath.Glob(folder + "/*.sql")
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			name := strconv.Quote(strings.TrimSuffix(filepath.Base(file), ".sql"))
			require.True(t, strings.Contains(source, name), "%s is unused", file)
		}
	}
}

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
