package node_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// Cursors that one broker moves are seen by a pop parked on another at once, because the first one says so.
func TestASeekWakesAPopParkedOnAnotherBroker(t *testing.T) {
	t.Parallel()
	c := testkit.StartCluster(t, pgtest.New(t).URL, 2)
	c.AwaitMesh(t)
	consumer := testkit.NewClient(t, c[1].URL)
	_, err := consumer.Push(t.Context(), []client.Item{{Queue: "jobs", Partition: "p"}})
	require.NoError(t, err)
	request := client.PopRequest{Queue: "jobs", Group: "ledger", Mode: "all", Wait: true, AutoAck: true}
	_, err = consumer.Pop(t.Context(), request)
	require.NoError(t, err)

	const pollInterval = 800 * time.Millisecond
	requireMoreRoundsThanPolls(t, pollInterval, func() {
		done := popBeside(t, consumer, request)
		c[1].AwaitParked(t, 1)
		got := testkit.Call(
			t,
			http.MethodPost,
			c[0].URL+"/api/v1/consumer-groups/ledger/queues/jobs/seek",
			`{"timestamp":"2001-02-03"}`,
		)
		require.Equal(t, http.StatusOK, got.Status, got.Body)
		answer := <-done
		require.NoError(t, answer.err)
		require.Len(t, answer.answer.Messages, 1)
	})
}
