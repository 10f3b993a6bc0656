package testkit

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

// AwaitMesh waits until every broker has all others in its view.
func (c Cluster) AwaitMesh(t testing.TB) {
	t.Helper()
	for _, m := range c {
		Eventually(t, m.Name+" sees the others", func() bool {
			return m.Metric(t, `waggle_mesh_peers{state="alive"}`) == float64(len(c)-1)
		})
	}
}

// MeshStatus is the part of GET /api/v1/cluster/mesh that these tests look at.
type MeshStatus struct {
	Enabled bool
	Self    struct{ Name, Address string }
	Peers   []struct {
		Name, State         string
		FrameVersion        int
		LastHeardMs, RTTMs  *float64
		FramesIn, FramesOut map[string]int
		Interest            *struct{ Held bool }
	}
	Interest *struct{ Generation int }
	Beacon   struct{ Count int }
	FramesIn map[string]int
	Unheard  []string
}

// Mesh returns the broker's view of the mesh.
func (m *Member) Mesh(t testing.TB) (status MeshStatus) {
	t.Helper()
	got := Call(t, http.MethodGet, m.URL+"/api/v1/cluster/mesh", "")
	require.Equal(t, http.StatusOK, got.Status)
	require.NoError(t, json.Unmarshal([]byte(got.Body), &status))
	return status
}

// AwaitInterest waits until every broker has the summary of every other one.
func (c Cluster) AwaitInterest(t testing.TB) {
	t.Helper()
	for _, m := range c {
		Eventually(t, m.Name+" knows what the others are interested in", func() bool {
			held := 0
			for _, p := range m.Mesh(t).Peers {
				if p.Interest != nil && p.Interest.Held {
					held++
				}
			}
			return held == len(c)-1
		})
	}
}
