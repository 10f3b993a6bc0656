package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/pg/pgtest"
)

func TestAFilterIsSetShownAndRemoved(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())

	got := q.configure(ExitUsage, "--filter @.paylod.n>1")
	require.Contains(t, got.stderr, `invalid filter at position 1: a message has no member "paylod"`)

	var items []client.Item
	for _, partition := range []string{"a", "b"} {
		items = append(items, client.Item{Queue: q.name, Partition: partition, Payload: []byte(`{"n":1}`)})
	}
	_, err := q.client.Push(t.Context(), items)
	require.NoError(t, err)

	const description = "only messages that match topics order.*,user.** and filter @.payload.n>1"
	require.Contains(t, q.configure(ExitDone, "--topics order.*,user.** --filter @.payload.n>1").stdout, description)
	require.Contains(t, q.run(ExitDone, "", "group describe QUEUE").stdout, description)
	require.Contains(t, q.run(ExitDone, "", "why QUEUE --group QUEUE").stdout, description)
	require.Contains(t, q.run(ExitDone, "", "group list").stdout, "partition, filtered")

	require.Contains(t, q.configure(ExitDone, "--topics=").stdout, "match filter @.payload.n>1")
	require.NotContains(t, q.configure(ExitDone, "--filter=").stdout, "match")
	require.NotContains(t, q.run(ExitDone, "", "why QUEUE --group QUEUE").stdout, "match")
}
