package action_test

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
)

var deduplicationScopes = []string{"queue", "messageGroup"}

// sdkQueue is a queue as an SDK client of one broker sees it.
type sdkQueue struct {
	t      *testing.T
	client *sdk.Client
	url    *string
}

// in returns the rig for a subtest.
func (r *queueRig) in(t *testing.T) *queueRig {
	sub := *r
	sub.t = t
	return &sub
}

// onBoth returns the queue on the first and on the second broker.
func (r *queueRig) onBoth(name string) (first, second sdkQueue) {
	return sdkQueue{r.t, r.writer, r.url(name)}, sdkQueue{r.t, r.reader, r.url(name)}
}

// createFIFO creates a queue with content-based deduplication. With a target, a message is moved after one receive.
func (r *queueRig) createFIFO(name, scope, target string) (first, second sdkQueue) {
	r.t.Helper()
	attributes := textMap{"FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": scope}
	if target != "" {
		attributes["RedrivePolicy"] = `{"deadLetterTargetArn":"` + r.arn(target) + `","maxReceiveCount":1}`
	}
	require.NoError(r.t, r.tryCreate(name, attributes))
	return r.onBoth(name)
}

// send returns the message's ID. Without a deduplication ID, the body stands for it.
func (q sdkQueue) send(group, deduplicationID, body string) string {
	q.t.Helper()
	input := &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: &body, MessageGroupId: &group}
	if deduplicationID != "" {
		input.MessageDeduplicationId = &deduplicationID
	}

	sent, err := q.client.SendMessage(q.t.Context(), input)
	require.NoError(q.t, err)
	return aws.ToString(sent.MessageId)
}

// receive takes up to limit messages for an hour, without waiting.
func (q sdkQueue) receive(limit int32) []types.Message {
	q.t.Helper()
	out, err := q.client.ReceiveMessage(q.t.Context(), &sdk.ReceiveMessageInput{
		QueueUrl: q.url, MaxNumberOfMessages: limit, VisibilityTimeout: 3600,
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
	})
	require.NoError(q.t, err)
	return out.Messages
}

// expect requires that a receive of ten messages gets exactly these bodies, in order.
func (q sdkQueue) expect(bodies ...string) []types.Message {
	q.t.Helper()
	messages := q.receive(10)
	require.Equal(q.t, bodies, bodiesOf(messages))
	return messages
}

func (q sdkQueue) tryHide(m types.Message, seconds int32) error {
	input := &sdk.ChangeMessageVisibilityInput{QueueUrl: q.url, ReceiptHandle: m.ReceiptHandle}
	input.VisibilityTimeout = seconds
	_, err := q.client.ChangeMessageVisibility(q.t.Context(), input)
	return err
}

// release makes the messages visible.
func (q sdkQueue) release(messages ...types.Message) {
	q.t.Helper()
	for _, m := range messages {
		require.NoError(q.t, q.tryHide(m, 0))
	}
}

func (q sdkQueue) remove(messages ...types.Message) {
	q.t.Helper()
	for _, m := range messages {
		input := &sdk.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: m.ReceiptHandle}
		_, err := q.client.DeleteMessage(q.t.Context(), input)
		require.NoError(q.t, err)
	}
}

func bodiesOf(messages []types.Message) []string {
	var bodies []string
	for _, m := range messages {
		bodies = append(bodies, aws.ToString(m.Body))
	}
	return bodies
}
