package node_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestTheMeshTellsWhatItDoes(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t).URL
	c := testkit.StartCluster(t, database, 2)
	c.AwaitMesh(t)
	c.AwaitInterest(t)
	testkit.Eventually(t, "beacons have been answered", func() bool {
		status := c[0].Mesh(t)
		return status.Beacon.Count > 0 && status.Peers[0].RTTMs != nil && status.Peers[0].LastHeardMs != nil
	})
	status := c[0].Mesh(t)
	require.True(t, status.Enabled)
	require.NotEmpty(t, status.Self.Address)
	require.Len(t, status.Peers, 1)
	require.Equal(t, "alive", status.Peers[0].State)
	require.Equal(t, 2, status.Peers[0].FrameVersion)
	require.Positive(t, status.Peers[0].FramesIn["beacon"])
	require.Positive(t, status.Peers[0].FramesOut["interest"])
	require.Empty(t, status.Unheard)

	t.Run("nobody is woken for a queue that nobody waits at", func(t *testing.T) {
		_, err := testkit.NewClient(t, c[0].URL).Push(t.Context(), []client.Item{{Queue: "alone"}})
		require.NoError(t, err)
		require.Positive(t, c[0].Metric(t, "waggle_mesh_wakes_withheld_total"))
		require.Zero(t, c[0].Mesh(t).Peers[0].FramesOut["wake"])
	})
	t.Run("a broker with interest switched off is told everything", func(t *testing.T) {
		off := testkit.NewMember(t, "off", database, "WAGGLE_MESH_INTEREST=off")
		off.Launch(t)
		off.AwaitListening(t)
		append(c, off).AwaitMesh(t)
		require.Nil(t, off.Mesh(t).Interest)
		before := off.Metric(t, `waggle_mesh_frames_in_total{kind="wake",version="2"}`)
		_, err := testkit.NewClient(t, c[0].URL).Push(t.Context(), []client.Item{{Queue: "alone"}})
		require.NoError(t, err)
		testkit.Eventually(t, "the wake came", func() bool {
			return off.Metric(t, `waggle_mesh_frames_in_total{kind="wake",version="2"}`) > before
		})
	})
	t.Run("without a mesh there is nothing to tell", func(t *testing.T) {
		alone := testkit.StartCluster(t, pgtest.New(t).URL, 1, "WAGGLE_MESH=off")[0]
		status := alone.Mesh(t)
		require.False(t, status.Enabled)
		require.Empty(t, status.Peers)
	})
}
