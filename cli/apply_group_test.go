package cli

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/pg/pgtest"
)

// previewRate returns a function that applies a rate to the group g, as it was previewed now.
func (q jobQueue) previewRate() (apply func()) {
	d := client.Declaration{Kind: client.DeclaredGroup, Queue: q.name, Name: "g"}
	d.Settings = map[string]json.RawMessage{"ratePerSecond": json.RawMessage("100")}
	preview, err := q.client.Admin().PreviewDeclaration(q.Context(), d, 0)
	require.NoError(q, err)
	require.True(q, preview.Exists)

	return func() { require.NoError(q, q.client.Admin().ApplyDeclaration(q.Context(), d, preview)) }
}

func TestAGroupThatIsDeletedDuringApplyStartsAtTheOldestMessage(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	q.run(ExitDone, "", "group configure g --queue QUEUE --delivery key")
	require.NoError(t, client.NewStream[int](q.client, q.name).Send(t.Context(), 1))

	apply := q.previewRate()
	_, err := q.client.DeleteGroup(t.Context(), "g", q.name, true)
	require.NoError(t, err)
	apply()

	popped, err := q.client.Pop(t.Context(), client.PopRequest{Queue: q.name, Group: "g", Delivery: client.PerKey})
	require.NoError(t, err)
	require.NotNil(t, popped)
}

func TestApplyDoesNotSubscribeAGroupThatPopsSinglePartitions(t *testing.T) {
	t.Parallel()
	q := serveEngine(t, pgtest.Finalized())
	require.NoError(t, client.NewStream[int](q.client, q.name).Send(t.Context(), 1))
	partitions, err := q.client.Delivery(t.Context(), client.DeliveryQuery{Queue: q.name})
	require.NoError(t, err)
	pop := client.PopRequest{Queue: q.name, Partition: partitions.Partitions[0].Partition, Group: "g", Mode: "all"}
	_, err = q.client.Pop(t.Context(), pop)
	require.NoError(t, err)

	q.previewRate()()

	state, err := q.client.Delivery(t.Context(), client.DeliveryQuery{Queue: q.name, Group: "g"})
	require.NoError(t, err)
	require.Empty(t, state.Subscription.Mode)
}
