package exists_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/api/frontend/exists"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestMain(m *testing.M) { testkit.Main(m) }

func TestOnlyAnUnknownNameIsMissing(t *testing.T) {
	t.Parallel()
	broker := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	c, ctx := testkit.NewClient(t, broker.URL), t.Context()
	_, err := c.Push(ctx, []client.Item{{Queue: "q", Partition: "p", Payload: []byte("1")}})
	require.NoError(t, err)
	_, err = c.Pop(ctx, client.PopRequest{Queue: "q", Group: "g", Wait: true})
	require.NoError(t, err)

	require.NoError(t, exists.Queue(ctx, c, ""))
	require.NoError(t, exists.Partition(ctx, c, "q", "p"))
	require.NoError(t, exists.Group(ctx, c, "q", "g"))
	require.NoError(t, exists.QueueTask(ctx, c, "q", "any"))

	for want, err := range map[string]error{
		`no such queue: "q "`:    exists.Queue(ctx, c, "q "),
		`no such queue: "x"`:     exists.Group(ctx, c, "x", "g"),
		`no such partition: "x"`: exists.Partition(ctx, c, "q", "x"),
		`no such group: "x"`:     exists.Group(ctx, c, "q", "x"),
		`no such group: "y"`:     exists.LetterGroup(ctx, c, "", "y"),
		`no such namespace: "x"`: exists.Namespace(ctx, c, "x"),
		`no such app: "x"`:       exists.Task(ctx, c, "x", ""),
	} {
		var missing *exists.Error
		require.ErrorAs(t, err, &missing, want)
		require.ErrorContains(t, err, want)
	}
}
