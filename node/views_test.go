package node_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestTheSchemaIsShownAsTheCommandShowsIt(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	c := testkit.StartCluster(t, database, 1)
	withoutAges := func(text string) object {
		var status object
		require.NoError(t, json.Unmarshal([]byte(text), &status), text)
		require.Len(t, status["brokers"], 1)
		delete(status["brokers"].([]any)[0].(object), "seenSecondsAgo")
		return status
	}
	var out strings.Builder
	p := testkit.StartProcess(t, nil, &out, "migrate", "status", "--database-url", database, "--output", "json")
	require.Equal(t, 0, p.ExitCode(t, testkit.Timeout), p.Log)
	got := testkit.Call(t, http.MethodGet, c[0].URL+"/api/v1/cluster/schema", "")
	require.Equal(t, http.StatusOK, got.Status)
	require.Equal(t, withoutAges(out.String()), withoutAges(got.Body))
}

// Who looks at the cluster while the database hangs sees what was last known of it.
func TestTheClusterIsShownWithoutTheDatabase(t *testing.T) {
	t.Parallel()
	for _, mesh := range []string{"on", "off"} {
		t.Run("mesh "+mesh, func(t *testing.T) {
			t.Parallel()
			way := pgtest.NewProxy(t, pgtest.New(t).URL)
			c := testkit.StartCluster(t, way.URL(), 2, "WAGGLE_MESH="+mesh)
			look := func() (view client.Cluster, leader client.LeaderStatus) {
				for path, into := range map[string]any{"": &view, "/leader": &leader} {
					got := testkit.Call(t, http.MethodGet, c[0].URL+"/api/v1/cluster"+path, "")
					require.Equal(t, http.StatusOK, got.Status, got.Body)
					require.NoError(t, json.Unmarshal([]byte(got.Body), into))
				}
				return view, leader
			}
			testkit.Eventually(t, "both are there and one leads", func() bool {
				view, leader := look()
				return len(view.Members) == 2 && view.Registered == 2 && view.Leader != nil && len(leader.Jobs) > 0
			})
			way.Blackhole(true)
			defer way.Blackhole(false)
			view, leader := look()
			require.Len(t, view.Members, 2)
			require.Equal(t, 2, view.Registered)
			require.NotEmpty(t, leader.Jobs)
			testkit.Eventually(t, "nobody leads any more", func() bool {
				view, leader = look()
				return view.Leader == nil && leader.Name == "" && leader.Since == nil
			})
		})
	}
}
