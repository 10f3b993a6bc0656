package browsertest_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

func TestDashboardShowsRetriesAndCancelsAJob(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m := testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0]
	b, c := openTab(t, m.URL+"/ui/"), testkit.NewClient(t, m.URL)
	confirm := func(label string) {
		b.click(label)
		b.click(label)
	}
	attempt := func(ending string) {
		pop := client.PopRequest{Queue: markup, Group: markup, Delivery: client.PerKey, Batch: 5, Wait: true}
		got, err := c.Pop(ctx, pop)
		require.NoError(t, err)
		place := fmt.Sprintf(`"partitionId":%q,"offset":0`, got.Messages[0].PartitionID)
		progress := `{"progress":[{` + place + `,"value":{"pages":3}}]}`
		require.Equal(t, 200, testkit.PostInbound(t, m.URL+"/api/v1/lease/"+got.LeaseID+"/extend", progress))

		ack := fmt.Sprintf(`{%s,"transactionId":%q,"leaseId":%q,"consumerGroup":%q,%s:%q}`,
			place, got.Messages[0].TransactionID, got.LeaseID, markup, ending, markup)
		require.Equal(t, 200, testkit.PostInbound(t, m.URL+"/api/v1/ack", ack))
	}

	_, err := c.ConfigureGroup(ctx, client.ConfigureGroupRequest{Queue: markup, Group: markup, Delivery: client.PerKey})
	require.NoError(t, err)
	item := client.Item{Queue: markup, Partition: markup, Key: markup}
	_, err = c.Push(ctx, []client.Item{item, item, item})
	require.NoError(t, err)

	group := "group?queue=" + url.QueryEscape(markup) + "&group=" + url.QueryEscape(markup)
	b.open(group)
	b.click("Edit settings")
	b.fill("new.maxOpen", "2")
	b.fill("new.maxInFlightPerPartition", "4")
	b.fill("new.fair", "true")
	b.fill("new.historySeconds", "3600")
	b.click("Save settings")
	b.shows(`(?s)At most 2.*At most 4.*Between partitions.*\b1h\b`)

	attempt(`"status":"failed","delayMs":3600000,"error"`)
	b.open(group)
	b.shows(`stopped reading partition .*maxOpen is 2.*behind key`)
	b.click("Job")
	b.shows(`(?s)Waits for retry.*"pages": 3.*failed.*<i class=injected>`)
	b.checkAccessibility()
	job := b.evaluate(`"job" + location.search`)
	confirm("Retry now")

	attempt(`"status":"dlq","error"`)
	b.open(job)
	b.click("Dead letter")
	b.click("Job")
	confirm("Retry")

	attempt(`"status":"completed","result"`)
	b.open(job)
	b.shows(`(?s)Completed.*Result.*class=injected.*completed.*dlq.*failed`)
	require.Empty(t, b.evaluate(`document.querySelector(".injected, #error")?.outerHTML ?? ""`))

	b.open(group)
	b.click("1")
	b.click("Job")
	confirm("Cancel job")
	b.shows(`(?s)will not be delivered again.*Cancelled`)

	_, err = c.PurgeQueue(ctx, markup)
	require.NoError(t, err)
	b.open("job?" + url.Values{"queue": {markup}, "group": {markup}, "partition": {markup}, "offset": {"2"}}.Encode())
	b.shows(`(?s)Dropped.*the queue was purged`)
}
