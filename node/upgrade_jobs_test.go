package node_test

import (
	"encoding/json"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// jobControl cancels jobs that the old release has stored and leased, and then returns their group to that release.
func (u upgrade) jobControl(t *testing.T) {
	ctx, database := t.Context(), pgtest.New(t, pgtest.Empty())
	m := u.start(t, database.URL, 1)[0]
	c := testkit.NewClient(t, m.URL)
	byKey := client.PopRequest{Queue: "q", Group: "g", Mode: "all", Batch: 1, Delivery: client.PerKey, Wait: true}
	cancel := func(id string) (client.JobState, error) {
		return c.CancelJob(ctx, client.JobRef{Queue: "q", Group: "g", Partition: "p", TransactionID: id})
	}

	pushKeyed(t, c, 0, 4)
	running, err := c.Pop(ctx, byKey)
	require.NoError(t, err)
	requireUnsupported := func() {
		_, err := cancel("0")
		require.ErrorIs(t, err, client.ErrUnsupported)
		_, err = c.ConfigureGroup(ctx, client.ConfigureGroupRequest{Queue: "q", Group: "g", Fair: new(true)})
		require.ErrorIs(t, err, client.ErrUnsupported)
	}
	requireUnsupported()
	replace(t, m, testkit.Program(t))
	requireUnsupported()

	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "finalize").code)
	for id, want := range map[string]client.JobState{"0": client.JobCancelling, "1": client.JobCancelled} {
		state, err := cancel(id)
		require.NoError(t, err)
		require.Equal(t, want, state)
	}

	target := "--target-version=" + strconv.Itoa(u.step)
	refused := migrate(t, testkit.Program(t), database.URL, "down", target)
	require.Equal(t, 4, refused.code, "%+v", refused)
	require.Contains(t, refused.stdout+refused.stderr, "cancelled jobs")

	acks := running.Completed()
	acks[0].Status = client.Retry
	requireAcked(t, c, acks)
	require.Equal(t, []string{"2"}, popAndComplete(t, c, byKey))
	down := migrate(t, testkit.Program(t), database.URL, "down", target)
	require.Zero(t, down.code, "%+v", down)

	replace(t, m, u.old)
	byKey.Batch = 10
	require.Equal(t, []string{"3"}, popAndComplete(t, c, byKey))

	// The old release completes a job, and ignores its result.
	pushKeyed(t, c, 4, 5)
	last, err := c.Pop(ctx, byKey)
	require.NoError(t, err)
	acks = last.Completed()
	acks[0].Result = new(json.RawMessage("1"))
	requireAcked(t, c, acks)
}
