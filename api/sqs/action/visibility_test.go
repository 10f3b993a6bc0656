package action_test

import (
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
)

func TestAnExpiredHandleHidesItsMessageAgain(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")
	r.push("q", "0", 2)
	a, b := r.onBoth("q")
	messages := a.expect("0", "1")
	a.release(messages...)
	r.requireCounts("q", 2, 0, 0)

	require.NoError(t, b.tryHide(messages[0], 3600))
	entry := types.ChangeMessageVisibilityBatchRequestEntry{
		Id: new("1"), ReceiptHandle: messages[1].ReceiptHandle, VisibilityTimeout: 3600,
	}
	changed, err := b.client.ChangeMessageVisibilityBatch(t.Context(), &sdk.ChangeMessageVisibilityBatchInput{
		QueueUrl: b.url, Entries: []types.ChangeMessageVisibilityBatchRequestEntry{entry},
	})
	require.NoError(t, err)
	require.Empty(t, changed.Failed)
	r.requireCounts("q", 0, 2, 0)
	a.expect()

	a.remove(messages[0])
	a.release(messages[1], messages[1])
	require.Equal(t, "2", b.expect("1")[0].Attributes["ApproximateReceiveCount"])
}

func TestAnExpiredHandleCannotExceedMaxInFlight(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q")
	r.push("q", "0", 2)
	a, b := r.onBoth("q")
	messages := a.expect("0", "1")
	a.release(messages...)
	r.exec("update waggle.consumer_group set max_in_flight = 1")

	require.NoError(t, b.tryHide(messages[0], 3600))
	require.NoError(t, b.tryHide(messages[0], 1800))
	r.refused(protocol.MessageNotInflight, b.tryHide(messages[1], 3600))
	b.release(messages[1])
	r.requireCounts("q", 1, 1, 0)
}

func TestAFIFOGroupIsReceivedUpToItsFirstMessageInFlight(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	a, b := r.createFIFO("q.fifo", "queue", "")
	for _, body := range []string{"1", "2", "3", "4", "5"} {
		a.send("g", "", body)
	}
	batch := a.expect("1", "2", "3", "4", "5")
	a.send("g", "", "6")

	a.release(batch[0])
	first := b.expect("1")[0]
	require.Equal(t, "2", first.Attributes["ApproximateReceiveCount"])

	a.release(batch[1], batch[3])
	b.expect()

	b.release(first)
	again := a.receive(2)
	require.Equal(t, []string{"1", "2"}, bodiesOf(again), "messages in other leases do not shorten the batch")
	a.release(again...)
	b.remove(b.expect("1", "2")...)
	a.expect()

	a.remove(batch[2])
	b.remove(b.expect("4")...)
	b.expect()

	a.release(batch[4])
	b.expect("5", "6")
}
