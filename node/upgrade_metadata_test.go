package node_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// metadata covers record format 3 against a release that cannot read it.
func (u upgrade) metadata(t *testing.T) {
	ctx, database := t.Context(), pgtest.New(t, pgtest.Empty())
	c := u.start(t, database.URL, 2)
	upgraded, old := testkit.NewClient(t, c[0].URL), testkit.NewClient(t, c[1].URL)
	keyed := []client.Item{{Queue: "q", Key: "k", Payload: []byte("2")}}
	popAndAck := func(status client.AckStatus) client.Message {
		got, err := upgraded.Pop(ctx, client.PopRequest{Queue: "q"})
		require.NoError(t, err)
		require.NotNil(t, got)
		ack := got.Completed()[0]
		ack.Status, ack.DelayMs = status, new(time.Hour.Milliseconds())
		result, err := upgraded.Ack(ctx, "", ack)
		require.NoError(t, err)
		require.True(t, result.Success)
		return got.Messages[0]
	}
	_, err := old.Push(ctx, []client.Item{{Queue: "q", Payload: []byte("1")}})
	require.NoError(t, err)

	replace(t, c[0], testkit.Program(t))
	_, err = upgraded.Push(ctx, keyed)
	require.ErrorContains(t, err, "waggle migrate finalize")
	popAndAck(client.Retry)
	withheld, err := old.Pop(ctx, client.PopRequest{Queue: "q"})
	require.NoError(t, err)
	require.Nil(t, withheld, "the old release respects a retry delay")
	replace(t, c[0], u.old)

	replace(t, c[0], testkit.Program(t))
	replace(t, c[1], testkit.Program(t))
	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "finalize").code)
	_, err = upgraded.Push(ctx, keyed)
	require.NoError(t, err)
	u.refused(t, database.URL)

	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "down", "--target-version="+strconv.Itoa(u.step)).code)
	require.Zero(
		t,
		migrate(
			t,
			testkit.Program(t),
			database.URL,
			"queue",
			"down",
			"q",
			"--target-version="+strconv.Itoa(u.release.RecordKnows),
		).code,
	)
	super := testkit.ConnectTo(t, database.SuperURL)
	rewriteUntil := func(condition string) {
		testkit.Eventually(t, condition, func() (holds bool) {
			testkit.StartProcess(t, nil, nil, "leader", "run", "records", "--url", c[0].URL).
				ExitCode(t, testkit.Timeout)
			require.NoError(
				t,
				super.QueryRow(ctx, "select exists (select from waggle.job, waggle.gate where "+condition+")").
					Scan(&holds),
			)
			return holds
		})
	}
	rewriteUntil("last_error like '%holds message metadata%'")
	u.refused(t, database.URL)
	require.Equal(t, "k", popAndAck(client.DeadLetter).Key)
	_, err = upgraded.PurgeQueue(ctx, "q")
	require.NoError(t, err)
	rewriteUntil("last_error like '%dead letters with metadata%'")
	u.refused(t, database.URL)
	_, err = upgraded.Admin().DeleteDeadLetters(ctx, "q", "")
	require.NoError(t, err)
	rewriteUntil("record_floor < 3")
	replace(t, c[1], u.old)
}
