package dashboard_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// newOperator starts a broker on a database that is upgraded but not finalized.
func newOperator(t *testing.T) operator {
	t.Helper()
	database := pgtest.New(t).URL
	m := testkit.StartCluster(t, database, 1)[0]
	return operator{T: t, broker: m, client: testkit.NewClient(t, m.URL), database: database}
}

func TestDashboardWorksBeforeTheDatabaseIsFinalized(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	item := client.Item{Queue: "q", Partition: "p", Payload: []byte(`"needle"`)}
	_, err := o.client.Push(t.Context(), []client.Item{item, item, {Queue: "q", Partition: "other"}})
	require.NoError(t, err)

	pop := func(group, partition string) client.Message {
		request := client.PopRequest{Queue: "q", Partition: partition, Group: group, Mode: "all", Batch: 1, Wait: true}
		got, err := o.client.Pop(t.Context(), request)
		require.NoError(t, err)
		return got.Messages[0]
	}
	m := pop("sqs", "p")
	ack := m.Ack()
	ack.Status = client.DeadLetter
	o.ack("sqs", ack)
	pop("elsewhere", "other")
	pop("holder", "p")

	message := "message?partitionId=" + m.PartitionID + "&id=" + m.TransactionID
	for page, want := range map[string]string{
		"":                         "Groups furthest behind",
		"tasks":                    "once the upgrade is finalized",
		"queues":                   "Dead letters",
		"queue?queue=q":            "Consumer groups",
		"groups":                   "holder q partition",
		"group?queue=q&group=sqs":  "Partition Pending",
		"dead-letters":             "needle",
		"dead-letters?search=eedl": "1 found in 1 searched",
		"messages?payload=needle&state=dead+letter":  "needle",
		"do?action=group-settings&queue=q&group=sqs": "maxInFlight",
		message: "elsewhere partition not subscribed .* holder partition leased .* sqs partition dead-lettered",
	} {
		require.Regexp(t, want, o.read(page), page)
	}

	o.submit(200, "create-queue", "queue", "made", "new.leaseTime", "77")
	o.submit(200, "seek-message&queue=q&group=holder&partition=p&offset=0")

	// A page that was opened before the group was deleted must not bring it back.
	o.submit(200, "delete-group&queue=q&group=elsewhere")
	o.submit(404, "seek-message&queue=q&group=elsewhere&partition=p&offset=0")
	require.NotContains(t, o.read("groups"), "elsewhere")
}
