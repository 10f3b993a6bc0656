package node_test

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger"
	"waggle/pg/pgtest"
)

// threeReleases runs two releases and this build in one mesh, on the database of the oldest.
func threeReleases(t *testing.T, oldest upgrade, previous string) {
	database := pgtest.New(t, pgtest.Empty())
	c := oldest.start(t, database.URL, 3)
	orders := ledger.StartStrict(t, "orders", c.URLs(), 6, 3)
	replace(t, c[1], previous)
	replace(t, c[2], testkit.Program(t))
	c.AwaitMesh(t)

	for i, m := range c {
		exchangeWakes(t, m, c[(i+1)%len(c)])
	}
	for _, m := range c {
		requireOptionsSpread(t, m, c)
	}

	// Leadership moves among the builds under load.
	leader, epoch, _ := c.AwaitLeader(t, c[0], 0)
	for range c {
		replace(t, leader, leader.Build)
		leader, epoch, _ = c.AwaitLeader(t, c[0], epoch)
	}
	c.AwaitMesh(t)
	orders.Finish(t, true)
}

// requireOptionsSpread turns deduplication off through one broker after every broker has cached the queue.
func requireOptionsSpread(t *testing.T, through *testkit.Member, c testkit.Cluster) {
	queue := "options-" + through.Name
	pushThroughEach := func() (statuses []client.PushStatus) {
		for _, m := range c {
			results, err := testkit.NewClient(t, m.URL).
				Push(t.Context(), []client.Item{{Queue: queue, TransactionID: "1"}})
			require.NoError(t, err)
			statuses = append(statuses, results[0].Status)
		}
		return statuses
	}
	require.Equal(t, []client.PushStatus{client.Queued, client.Duplicate, client.Duplicate}, pushThroughEach())

	body := `{"queue":"` + queue + `","options":{"dedupWindowSeconds":0}}`
	require.Equal(t, http.StatusOK, testkit.Call(t, http.MethodPost, through.URL+"/api/v1/configure", body).Status)
	testkit.Eventually(t, "every build applies the new options", func() bool {
		return !slices.Contains(pushThroughEach(), client.Duplicate)
	})
}

// exchangeWakes sends messages both ways between two brokers, until each has received wake frames from the other.
func exchangeWakes(t *testing.T, a, b *testkit.Member) {
	t.Helper()
	for _, pair := range [][2]*testkit.Member{{a, b}, {b, a}} {
		from, to := pair[0], pair[1]
		way := from.Name + "-to-" + to.Name
		target := wakesReceived(t, to, from) + 5

		sender, receiver := client.Config{URLs: []string{from.URL}}, client.Config{URLs: []string{to.URL}}
		messages := startCourier(t, way, way, sender, receiver, 50*time.Millisecond)
		var took times
		testkit.Eventually(t, "messages and wakes arrive: "+way, func() bool {
			took = append(took, messages.lap()...)
			return len(took) >= 10 && wakesReceived(t, to, from) >= target
		})
		t.Logf("%s: from push to response: %v", way, append(took, messages.finish(t)...))
	}
}

func wakesReceived(t *testing.T, at, from *testkit.Member) int {
	for _, peer := range at.Mesh(t).Peers {
		if peer.Name == from.Name && peer.State == "alive" {
			return peer.FramesIn["wake"]
		}
	}
	return 0
}
