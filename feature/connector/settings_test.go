package connector

import (
	"bytes"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const settingsTable = "testdata/settings.yaml"

func TestEverySettingHasATest(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(settingsTable)
	require.NoError(t, err)
	var table map[string][]string
	require.NoError(t, yaml.Unmarshal(text, &table))

	var all, listed []string
	for _, section := range keysOf(reflect.TypeFor[File]()) {
		all = append(all, settingsOf(section.name, reflect.TypeFor[File]().FieldByIndex(section.index).Type)...)
	}
	for test, patterns := range table {
		assert.True(t, testExists(t, test), "%s names %s, which does not exist", settingsTable, test)
		for _, pattern := range patterns {
			listed = append(listed, expandBraces(pattern)...)
		}
	}

	assert.Empty(t, without(all, listed), "test that these take effect or are refused, and list them in "+settingsTable)
	assert.Empty(t, without(listed, all), "these are not settings; remove them from "+settingsTable)
}

// settingsOf lists the paths of all values below a key, once for each type that takes them.
func settingsOf(path string, value reflect.Type) []string {
	for slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Map}, value.Kind()) {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct || len(keysOf(value)) == 0 {
		return []string{path}
	}

	keys := keysOf(value)
	shared := []string{"*", strings.ToLower(value.Name())}
	types := map[string]string{path: "*"}
	for _, k := range keys {
		switch {
		case k.name == "type":
			clear(types)
			for _, name := range k.enum {
				types[path+"("+name+")"] = name
			}
		case k.selectsKind():
			shared = append(shared, k.enum...)
		}
	}

	var settings []string
	for prefix, name := range types {
		for _, k := range keys {
			if k.appliesTo(shared) || k.appliesTo([]string{name}) {
				settings = append(settings, settingsOf(prefix+"."+k.name, value.FieldByIndex(k.index).Type)...)
			}
		}
	}
	return settings
}

// expandBraces turns a{b,c} into ab and ac.
func expandBraces(pattern string) []string {
	before, rest, found := strings.Cut(pattern, "{")
	if !found {
		return []string{pattern}
	}

	var expanded []string
	choices, after, _ := strings.Cut(rest, "}")
	for choice := range strings.SplitSeq(choices, ",") {
		expanded = append(expanded, expandBraces(before+choice+after)...)
	}
	return expanded
}

// testExists takes a test's name, after its folder relative to this package.
func testExists(t *testing.T, test string) bool {
	folder, name := filepath.Split(test)
	files, err := filepath.Glob(folder + "*_test.go")
	require.NoError(t, err)

	return slices.ContainsFunc(files, func(file string) bool {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		return bytes.Contains(source, []byte("\nfunc "+name+"("))
	})
}

func without(all, excluded []string) []string {
	sorted := slices.Sorted(slices.Values(all))
	return slices.DeleteFunc(sorted, func(setting string) bool { return slices.Contains(excluded, setting) })
}
