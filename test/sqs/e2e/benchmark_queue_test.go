package e2e_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"

	"waggle/client"
)

const (
	benchBatch     = 10
	benchBodyBytes = 256
	// benchPartitions is the default of keyPartitions, which SQS sends use.
	benchPartitions = 16
	benchGroups     = 1000
	benchVisibility = time.Hour
)

// benchFiller is text of which each body is a random piece, so that compression gains nothing from repetition.
var benchFiller = func() []byte {
	text := make([]byte, 1<<20)
	for i := range text {
		text[i] = "abcdefghijklmnop"[rand.IntN(16)]
	}
	return text
}()

// benchBody returns a JSON string, which both protocols store alike.
func benchBody() []byte {
	const length = benchBodyBytes - len(`""`)
	at := rand.IntN(len(benchFiller) - length)
	return fmt.Appendf(make([]byte, 0, benchBodyBytes), `"%s"`, benchFiller[at:at+length])
}

// benchQueue is one queue, used over one protocol.
type benchQueue interface {
	// send sends one batch.
	send(ctx context.Context) error
	// receive takes up to one batch, without waiting.
	receive(ctx context.Context) (benchReceived, error)
}

type benchReceived struct {
	messages int
	// delete deletes them in one request.
	delete func(ctx context.Context) error
}

// benchSQSQueue uses aws-sdk-go-v2.
type benchSQSQueue struct {
	client *sdk.Client
	url    *string
	fifo   bool
	sends  atomic.Int64
}

// benchNewSQSQueue creates a standard queue, or a FIFO queue if a deduplication scope is given.
func benchNewSQSQueue(b *testing.B, client *sdk.Client, name, scope string) *benchSQSQueue {
	in := &sdk.CreateQueueInput{QueueName: &name}
	if scope != "" {
		in.QueueName = new(name + ".fifo")
		in.Attributes = map[string]string{"FifoQueue": "true", "DeduplicationScope": scope}
	}

	out, err := client.CreateQueue(b.Context(), in)
	require.NoError(b, err)
	return &benchSQSQueue{client: client, url: out.QueueUrl, fifo: scope != ""}
}

// send gives all messages of a FIFO batch one group, so that every batch goes to one partition.
func (q *benchSQSQueue) send(ctx context.Context) error {
	number := int(q.sends.Add(1))
	entries := make([]types.SendMessageBatchRequestEntry, benchBatch)
	for i := range entries {
		entries[i].Id = new(strconv.Itoa(i))
		entries[i].MessageBody = new(string(benchBody()))
		if q.fifo {
			entries[i].MessageGroupId = new(strconv.Itoa(number % benchGroups))
			entries[i].MessageDeduplicationId = new(strconv.Itoa(number*benchBatch + i))
		}
	}

	out, err := q.client.SendMessageBatch(ctx, &sdk.SendMessageBatchInput{QueueUrl: q.url, Entries: entries})
	if err == nil && len(out.Successful) != benchBatch {
		return fmt.Errorf("only %d messages were sent", len(out.Successful))
	}
	return err
}

func (q *benchSQSQueue) receive(ctx context.Context) (benchReceived, error) {
	out, err := q.client.ReceiveMessage(ctx, &sdk.ReceiveMessageInput{
		QueueUrl: q.url, MaxNumberOfMessages: benchBatch, VisibilityTimeout: int32(benchVisibility.Seconds()),
	})
	if err != nil {
		return benchReceived{}, err
	}

	entries := make([]types.DeleteMessageBatchRequestEntry, len(out.Messages))
	for i, message := range out.Messages {
		entries[i].Id = new(strconv.Itoa(i))
		entries[i].ReceiptHandle = message.ReceiptHandle
	}
	return benchReceived{len(entries), func(ctx context.Context) error { return q.delete(ctx, entries) }}, nil
}

func (q *benchSQSQueue) delete(ctx context.Context, entries []types.DeleteMessageBatchRequestEntry) error {
	out, err := q.client.DeleteMessageBatch(ctx, &sdk.DeleteMessageBatchInput{QueueUrl: q.url, Entries: entries})
	if err == nil && len(out.Successful) != len(entries) {
		return fmt.Errorf("only %d of %d messages were deleted", len(out.Successful), len(entries))
	}
	return err
}

// inFlight returns the number of messages that have been received and not deleted.
func (q *benchSQSQueue) inFlight(b *testing.B) int {
	name := types.QueueAttributeNameApproximateNumberOfMessagesNotVisible
	in := &sdk.GetQueueAttributesInput{QueueUrl: q.url, AttributeNames: []types.QueueAttributeName{name}}
	out, err := q.client.GetQueueAttributes(b.Context(), in)
	require.NoError(b, err)

	count, err := strconv.Atoi(out.Attributes[string(name)])
	require.NoError(b, err)
	return count
}

// benchOwnQueue uses waggle's Go client, with message delivery and JSON responses.
type benchOwnQueue struct {
	client *client.Client
	name   string
	sends  atomic.Int64
}

const benchOwnGroup = "workers"

func (q *benchOwnQueue) send(ctx context.Context) error {
	partition := strconv.FormatInt(q.sends.Add(1)%benchPartitions, 10)
	items := make([]client.Item, benchBatch)
	for i := range items {
		items[i] = client.Item{Queue: q.name, Partition: partition, Payload: benchBody()}
	}

	results, err := q.client.Push(ctx, items)
	for _, result := range results {
		if result.Status != client.Queued {
			return fmt.Errorf("a message was not queued: %+v", result)
		}
	}
	return err
}

func (q *benchOwnQueue) receive(ctx context.Context) (benchReceived, error) {
	answer, err := q.client.Pop(ctx, client.PopRequest{
		Queue: q.name, Group: benchOwnGroup, Mode: "all", Delivery: client.PerMessage,
		Batch: benchBatch, Lease: benchVisibility,
	})
	if err != nil || answer == nil {
		return benchReceived{}, err
	}

	acks := make([]client.Ack, len(answer.Messages))
	for i, message := range answer.Messages {
		acks[i] = message.Ack()
	}
	return benchReceived{len(acks), func(ctx context.Context) error { return q.ack(ctx, acks) }}, nil
}

func (q *benchOwnQueue) ack(ctx context.Context, acks []client.Ack) error {
	results, err := q.client.AckBatch(ctx, benchOwnGroup, acks)
	for _, result := range results {
		if !result.Success {
			return fmt.Errorf("a message was not acknowledged: %+v", result)
		}
	}
	return err
}
