package browsertest_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardReplaysForTheFailedGroupByDefault(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t)
	m := testkit.StartCluster(t, database.URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	settle := func(group string, status client.AckStatus) (ids []string) {
		for {
			got, err := c.Pop(t.Context(), client.PopRequest{Queue: "q", Group: group, Mode: "all", Batch: 1})
			require.NoError(t, err)
			if got == nil {
				return ids
			}

			ack := got.Ack(got.Messages[0])
			ack.Status, ack.Error = status, "error of "+ack.TransactionID
			_, err = c.Ack(t.Context(), group, ack)
			require.NoError(t, err)
			ids = append(ids, ack.TransactionID)
		}
	}

	for _, id := range []string{"a", "b", "c", "d"} {
		_, err := c.Push(t.Context(), []client.Item{{Queue: "q", TransactionID: id, Payload: []byte("1")}})
		require.NoError(t, err)
	}
	require.Len(t, settle("billing", client.Completed), 4)
	require.Len(t, settle("mailer", client.DeadLetter), 4)

	b.open("do?action=replay&selected=1")
	b.fill("scope", "every group of the queue")
	b.click("Replay")
	require.Equal(t, []string{"dlq:1"}, settle("billing", client.Completed))
	require.Equal(t, []string{"dlq:1"}, settle("mailer", client.Completed))

	b.open("do?action=replay&selected=2")
	b.click("Replay")
	b.open("dead-letters?queue=q")
	b.click("Replay in bulk")
	b.checkAccessibility()
	b.fill("contains", "of d")
	b.click("Replay in bulk")
	b.shows("1 dead letter was replayed")

	b.open("group?queue=q&group=mailer")
	b.shows(`(?s)2 replayed dead letters.*Open messages.*replayed`)
	require.Equal(t, []string{"b", "d"}, settle("mailer", client.Completed))
	require.Empty(t, settle("billing", client.Completed))
}
