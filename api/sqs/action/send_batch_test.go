package action_test

import (
	"testing"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
)

func TestAnIncompleteFIFOEntryRefusesItsBatch(t *testing.T) {
	t.Parallel()
	r := newQueueRig(t)
	r.create("q.fifo")
	_, q := r.onBoth("q.fifo")
	sendWith := func(second types.SendMessageBatchRequestEntry) (*sdk.SendMessageBatchOutput, error) {
		first := types.SendMessageBatchRequestEntry{
			Id: new("1"), MessageBody: new("1"), MessageGroupId: new("g"), MessageDeduplicationId: new("1"),
		}
		second.Id, second.MessageBody = new("2"), new("2")
		input := &sdk.SendMessageBatchInput{QueueUrl: q.url}
		input.Entries = append(input.Entries, first, second)
		return q.client.SendMessageBatch(t.Context(), input)
	}

	_, err := sendWith(types.SendMessageBatchRequestEntry{MessageGroupId: new("g")})
	r.refused(protocol.InvalidParameterValue, err)
	_, err = sendWith(types.SendMessageBatchRequestEntry{MessageDeduplicationId: new("2")})
	r.refused(protocol.InvalidParameterValue, err)
	q.expect()

	out, err := sendWith(types.SendMessageBatchRequestEntry{MessageGroupId: new("g"), MessageDeduplicationId: new(" ")})
	require.NoError(t, err, "other mistakes fail only their entry")
	require.Len(t, out.Failed, 1)

	r.set("q.fifo", textMap{"ContentBasedDeduplication": "true"})
	_, err = sendWith(types.SendMessageBatchRequestEntry{MessageGroupId: new("g")})
	require.NoError(t, err, "the second broker has cached the old attribute")
	q.expect("1", "2")

	r.set("q.fifo", textMap{"ContentBasedDeduplication": "false"})
	_, err = sendWith(types.SendMessageBatchRequestEntry{MessageGroupId: new("g")})
	r.refused(protocol.InvalidParameterValue, err)
}
