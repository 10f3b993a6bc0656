package upgradetest

import (
	"encoding/json"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/storage/compat"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/pg/schema"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// route is a line of testdata/routes.txt.
type route struct{ release, feature string }

func readRoutes(t *testing.T) map[string]route {
	text, err := os.ReadFile("testdata/routes.txt")
	require.NoError(t, err)

	routes := map[string]route{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); fields[0] != "#" {
			routes[fields[0]+" "+fields[1]] = route{release: fields[2], feature: fields[3]}
		}
	}
	return routes
}

var pathParameter = regexp.MustCompile(`\{[^}]*\}`)

// routesOf returns the routes of a build, or of this one for an empty path.
func routesOf(t *testing.T, build string) (routes []string) {
	broker := testkit.NewMember(t, "routes", pgtest.New(t, pgtest.Empty()).URL)
	broker.Build = build
	broker.Restart(t)

	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	response := testkit.Call(t, http.MethodGet, broker.URL+"/api/v1/openapi.json", "")
	require.NoError(t, json.Unmarshal([]byte(response.Body), &document))
	for path, methods := range document.Paths {
		for method := range methods {
			if slices.Contains([]string{"get", "post", "put", "patch", "delete"}, method) {
				routes = append(routes, strings.ToUpper(method)+" "+pathParameter.ReplaceAllString(path, "{}"))
			}
		}
	}
	return routes
}

func TestEveryRouteHasAnEntry(t *testing.T) {
	t.Parallel()
	routes := readRoutes(t)
	for _, name := range routesOf(t, "") {
		assert.Contains(t, slices.Collect(maps.Keys(routes)), name, "add it to testdata/routes.txt")
	}

	for name, r := range routes {
		if r.feature != "-" {
			assert.Equal(t, compat.Named(r.feature).Release, r.release, name)
		}
	}
}

func TestEachReleaseHasItsRoutes(t *testing.T) {
	window := schema.Window()
	for _, release := range window[:len(window)-1] {
		t.Run(release.Version, func(t *testing.T) {
			t.Parallel()
			served := routesOf(t, buildOf(t, release.Version))
			for name, r := range readRoutes(t) {
				assert.Equal(t, compat.Compare(r.release, release.Version) <= 0, slices.Contains(served, name), name)
			}
		})
	}
}

func TestEveryMigrationHasAnEntry(t *testing.T) {
	t.Parallel()
	first := schema.Window()[0]
	for _, step := range schema.Steps() {
		entries := compat.Select(func(f *compat.Feature) bool { return f.Step == step.Version })
		isOriginal := step.Version <= first.Knows
		if step.Scope == schema.Queue {
			entries = nil // the table has no way to describe a record format
			isOriginal = step.Version <= first.RecordKnows
		}
		assert.True(t, isOriginal || len(entries) > 0, "%s needs an entry in internal/storage/compat", step.File)
	}
}

func TestEveryEntryFitsItsRelease(t *testing.T) {
	t.Parallel()
	for _, f := range compat.Features {
		before, own := releasesAround(t, f)
		assert.True(t, f.Step == 0 || before.Knows < f.Step && f.Step <= own.Knows, "the migration of %s", f.Name)
		assert.Contains(t, cases, f.Name, "add a case to cases_test.go")

		page, _, _ := strings.Cut(f.Page, "#")
		assert.FileExists(t, testkit.Path(t, "docs/"+page))
	}
	assert.Len(t, cases, len(compat.Features))
}

func TestAFeatureThatOlderBrokersGetWrongHasALock(t *testing.T) {
	t.Parallel()
	for _, f := range compat.Select(func(f *compat.Feature) bool { return f.Effect == compat.LockedOut }) {
		before, _ := releasesAround(t, f)
		needsFinalize := !f.Early && slices.ContainsFunc(schema.Steps(), func(s schema.Step) bool {
			return s.Scope == schema.System && s.RaisesFloor && before.Knows < s.Version && s.Version <= f.Step
		})
		assert.True(t, needsFinalize, f.Name)
		assert.True(t, f.Traceable() && f.Stop != "", "%s needs a probe and a remedy", f.Name)
	}
}

// releasesAround returns the release before a feature, and the one that brought it.
func releasesAround(t *testing.T, f *compat.Feature) (before, own schema.Release) {
	window := schema.Window()
	index := slices.IndexFunc(window, func(r schema.Release) bool { return r.Version == f.Release })
	require.Positive(t, index, "the release of %s", f.Name)
	return window[index-1], window[index]
}
