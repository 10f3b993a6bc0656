package bench

import (
	"net/http"
	"net/http/httptest"
	"net/http/pprof"
	"strings"
	"testing"

	"github.com/google/pprof/profile"
	"github.com/stretchr/testify/require"
)

func TestTopFunctionsAddUp(t *testing.T) {
	t.Parallel()
	functions := map[string]*profile.Location{}
	for _, name := range []string{"main", "work", "sort"} {
		functions[name] = &profile.Location{Line: []profile.Line{{Function: &profile.Function{Name: name}}}}
	}
	stack := func(value int64, names ...string) *profile.Sample {
		s := &profile.Sample{Value: []int64{1, value}}
		for _, name := range names { // innermost first
			s.Location = append(s.Location, functions[name])
		}
		return s
	}
	p := &profile.Profile{
		SampleType: []*profile.ValueType{{Type: "samples"}, {Type: "cpu"}},
		Sample:     []*profile.Sample{stack(60, "sort", "work", "main"), stack(30, "work", "main"), stack(10, "sort", "sort", "main")},
	}
	require.Equal(t, []FunctionShare{{"sort", 0.7, 0.7}, {"work", 0.3, 0.9}, {"main", 0, 1}}, topFunctions(p, "cpu"))
	require.Nil(t, topFunctions(p, "bytes"))
}

func TestAProfileIsFetched(t *testing.T) {
	t.Parallel()
	server := pprofServer(t)
	got := fetchProfile(t.Context(), server+"/debug/pprof/allocs")
	require.NoError(t, got.err)
	require.NotEmpty(t, topFunctions(got.profile, "alloc_space"))
	require.ErrorContains(t, fetchProfile(t.Context(), server+"/nothing").err, "404")
}

// pprofServer is what an admin listener has for profiles, of this process.
func pprofServer(t *testing.T) string {
	t.Helper()
	routes := http.NewServeMux()
	routes.HandleFunc("/debug/pprof/", pprof.Index)
	routes.HandleFunc("/debug/pprof/profile", pprof.Profile)
	server := httptest.NewServer(routes)
	t.Cleanup(server.Close)
	return server.URL
}

func TestStatementsBetweenTwoLooks(t *testing.T) {
	t.Parallel()
	before := map[int64]statementCount{1: {calls: 10, millis: 5}, 2: {calls: 1, millis: 100}}
	after := map[int64]statementCount{
		1: {text: "-- Flush (b): appends\nselect 1", calls: 30, millis: 25, rows: 7}, 2: {text: "select 2", calls: 1, millis: 100}, 3: {text: "select 3", calls: 1, millis: 30},
	}
	require.Equal(t, []StatementShare{{Statement: "select 3", Calls: 1, Millis: 30}, {Statement: "Flush (b): appends", Calls: 20, Millis: 20, Rows: 7}},
		statementsBetween(before, after))
	generic := "waggle/broker.(*lane[go.shape.struct { ids []uint8; next [2]go.shape.int }]).run"
	text := (&Profile{Statements: statementsBetween(before, after), CPU: []FunctionShare{{generic, 0.5, 1}}}).text()
	require.Contains(t, text, "Flush (b): appends")
	require.Contains(t, text, "waggle/broker.(*lane[...]).run ")
	require.Contains(t, text, "50.0")
	require.Equal(t, 71, len([]rune(statementName(strings.Repeat("é", 200)))))
}
