package action_test

import (
	"bytes"
	"context"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs"
	"waggle/api/sqs/sqstest"
	"waggle/feature/timer"
	"waggle/internal/testkit"
)

// delayQueue is a queue that is used through one broker, while another one fires its delayed messages.
type delayQueue struct {
	*testing.T
	client *sdk.Client
	leader *timer.Service
	conn   *pgx.Conn
	url    *string
}

func newDelayQueue(t *testing.T, cluster *sqstest.Cluster, name string, delay int) *delayQueue {
	q := &delayQueue{
		T:      t,
		client: cluster.Brokers[0].Client,
		leader: cluster.Brokers[len(cluster.Brokers)-1].Timers,
		conn:   testkit.ConnectTo(t, cluster.URL),
	}
	created, err := q.client.CreateQueue(t.Context(), &sdk.CreateQueueInput{
		QueueName: &name, Attributes: map[string]string{"DelaySeconds": strconv.Itoa(delay)},
	})
	require.NoError(t, err)

	q.url = created.QueueUrl
	return q
}

func (q *delayQueue) send(input sdk.SendMessageInput) (id string) {
	q.Helper()
	input.QueueUrl = q.url
	sent, err := q.client.SendMessage(q.Context(), &input)
	require.NoError(q, err)
	return *sent.MessageId
}

func (q *delayQueue) sendText(body string, delay int32) (id string) {
	q.Helper()
	return q.send(sdk.SendMessageInput{MessageBody: &body, DelaySeconds: delay})
}

// sendBatch sends a message for each delay. Its entry ID and body are its index.
func (q *delayQueue) sendBatch(delays ...int32) *sdk.SendMessageBatchOutput {
	q.Helper()
	input := &sdk.SendMessageBatchInput{QueueUrl: q.url}
	for i, delay := range delays {
		index := strconv.Itoa(i)
		entry := types.SendMessageBatchRequestEntry{Id: &index, MessageBody: &index, DelaySeconds: delay}
		input.Entries = append(input.Entries, entry)
	}

	output, err := q.client.SendMessageBatch(q.Context(), input)
	require.NoError(q, err)
	return output
}

// receive leases the visible messages for longer than the test runs.
func (q *delayQueue) receive() []types.Message {
	q.Helper()
	received, err := q.client.ReceiveMessage(q.Context(), &sdk.ReceiveMessageInput{
		QueueUrl:                    q.url,
		MaxNumberOfMessages:         10,
		VisibilityTimeout:           3600,
		MessageAttributeNames:       []string{"All"},
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
	})
	require.NoError(q, err)
	return received.Messages
}

func (q *delayQueue) bodies() (bodies []string) {
	q.Helper()
	for _, m := range q.receive() {
		bodies = append(bodies, *m.Body)
	}
	return bodies
}

// counts returns the numbers of visible and of delayed messages.
func (q *delayQueue) counts() string {
	q.Helper()
	got, err := q.client.GetQueueAttributes(q.Context(), &sdk.GetQueueAttributesInput{
		QueueUrl: q.url, AttributeNames: []types.QueueAttributeName{types.QueueAttributeNameAll},
	})
	require.NoError(q, err)
	return got.Attributes["ApproximateNumberOfMessages"] + " visible, " +
		got.Attributes["ApproximateNumberOfMessagesDelayed"] + " delayed"
}

// pass moves all timers the given time closer, and fires those that become due.
func (q *delayQueue) pass(d time.Duration) {
	q.Helper()
	testkit.RunSQL(q, q.conn, `update waggle.timer set due_at = due_at - $1::interval`, d)

	ctx, stop := context.WithCancel(q.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { q.leader.Run(ctx) })
	testkit.AwaitSQL(q, q.conn, `not exists (select from waggle.timer where due_at <= now())`)
}

func TestDelayedMessages(t *testing.T) {
	t.Parallel()
	cluster := sqstest.New(t, 2)

	t.Run("keep their ID and send time", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "kept", 0)
		before := time.Now().UnixMilli()
		id := q.sendText("a <b>\r\n", 600)
		after := time.Now().UnixMilli()
		require.Equal(t, "0 visible, 1 delayed", q.counts())

		q.pass(5 * time.Minute)
		require.Empty(t, q.receive())
		q.pass(5 * time.Minute)
		require.Equal(t, "1 visible, 0 delayed", q.counts())

		received := q.receive()
		require.Len(t, received, 1)
		require.Equal(t, id, *received[0].MessageId)
		require.Equal(t, "a <b>\r\n", *received[0].Body)
		sentAt, err := strconv.ParseInt(received[0].Attributes["SentTimestamp"], 10, 64)
		require.NoError(t, err)
		require.GreaterOrEqual(t, sentAt, before)
		require.LessOrEqual(t, sentAt, after)

		deletion := &sdk.DeleteMessageInput{QueueUrl: q.url, ReceiptHandle: received[0].ReceiptHandle}
		_, err = q.client.DeleteMessage(t.Context(), deletion)
		require.NoError(t, err)
	})

	t.Run("have the queue's delay unless they have their own", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "default", 600)
		q.sendText("default", 0) // the SDK omits a zero
		q.sendText("shorter", 300)
		q.sendText("longer", 900)

		body := `{"QueueUrl":"` + *q.url + `","MessageBody":"none","DelaySeconds":0}`
		response := testkit.Call(t, "POST", cluster.Brokers[0].Endpoint, body,
			"X-Amz-Target", "AmazonSQS.SendMessage", "Content-Type", "application/x-amz-json-1.0")
		require.Equal(t, 200, response.Status)
		require.Equal(t, []string{"none"}, q.bodies())

		for _, want := range []string{"shorter", "default", "longer"} {
			q.pass(5 * time.Minute)
			require.Equal(t, []string{want}, q.bodies())
		}
	})

	t.Run("share a batch with other messages", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "mixed", 0)
		sent := q.sendBatch(600, 0, 901, 300, 0)
		require.Len(t, sent.Failed, 1)
		require.Equal(t, "2", *sent.Failed[0].Id)
		require.Equal(t, "2 visible, 2 delayed", q.counts())

		want, got := map[string]string{}, map[string]string{}
		for _, entry := range sent.Successful {
			want[*entry.Id] = *entry.MessageId
		}
		for _, count := range []int{2, 1, 1} {
			received := q.receive()
			require.Len(t, received, count)
			for _, m := range received {
				got[*m.Body] = *m.MessageId
			}
			q.pass(5 * time.Minute)
		}
		require.Equal(t, want, got)
	})

	t.Run("are purged", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "purged", 600)
		q.sendText("earlier", 0)
		_, err := q.client.PurgeQueue(t.Context(), &sdk.PurgeQueueInput{QueueUrl: q.url})
		require.NoError(t, err)
		require.Equal(t, "0 visible, 0 delayed", q.counts())

		q.sendText("later", 0)
		q.pass(time.Hour)
		require.Equal(t, []string{"later"}, q.bodies())
	})

	t.Run("are deleted with their queue", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "deleted", 600)
		q.sendText("earlier", 0)
		_, err := cluster.Brokers[1].Client.DeleteQueue(t.Context(), &sdk.DeleteQueueInput{QueueUrl: q.url})
		require.NoError(t, err)

		_, err = q.client.SendMessage(t.Context(), &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: aws.String("a")})
		require.ErrorAs(t, err, new(*types.QueueDoesNotExist))
		q.pass(time.Hour)
		_, err = q.client.GetQueueUrl(t.Context(), &sdk.GetQueueUrlInput{QueueName: aws.String("deleted")})
		require.ErrorAs(t, err, new(*types.QueueDoesNotExist))

		require.Equal(t, "0 visible, 0 delayed", newDelayQueue(t, cluster, "deleted", 600).counts())
	})

	t.Run("follow a delay that another broker has changed", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "changed", 600)
		q.sendText("delayed", 0)
		change := &sdk.SetQueueAttributesInput{QueueUrl: q.url, Attributes: map[string]string{"DelaySeconds": "0"}}
		_, err := cluster.Brokers[1].Client.SetQueueAttributes(t.Context(), change)
		require.NoError(t, err)

		q.sendText("immediate", 0)
		require.Equal(t, []string{"immediate"}, q.bodies())
	})

	t.Run("can have 1 MiB", func(t *testing.T) {
		q := newDelayQueue(t, cluster, "large", 600)
		body := strings.Repeat("\"<\t\\", 1<<18)
		q.sendText(body, 0)
		q.pass(time.Hour)
		require.True(t, body == strings.Join(q.bodies(), ""), "the body has changed")

		value := bytes.Repeat([]byte{0xff}, 1<<20-len("b"+"a"+"Binary"))
		attributes := map[string]types.MessageAttributeValue{"a": {DataType: aws.String("Binary"), BinaryValue: value}}
		q.send(sdk.SendMessageInput{MessageBody: aws.String("b"), MessageAttributes: attributes})
		q.pass(time.Hour)
		received := q.receive()
		require.Len(t, received, 1)
		require.True(t, bytes.Equal(value, received[0].MessageAttributes["a"].BinaryValue), "the attribute has changed")
	})
}

func TestDelayedMessagesCountTowardsMaxTimers(t *testing.T) {
	t.Parallel()
	cluster := sqstest.New(t, 1, func(config *sqs.Config) { config.Timers = timer.New(config.Env, 2) })
	q := newDelayQueue(t, cluster, "q", 0)
	require.Empty(t, q.sendBatch(600, 600).Failed)

	input := &sdk.SendMessageInput{QueueUrl: q.url, MessageBody: aws.String("a"), DelaySeconds: 600}
	_, err := q.client.SendMessage(t.Context(), input)
	require.ErrorAs(t, err, new(*types.OverLimit))
	require.ErrorContains(t, err, "--max-timers")

	sent := q.sendBatch(600, 0)
	require.Len(t, sent.Failed, 1)
	require.Equal(t, "0", *sent.Failed[0].Id)
	require.Equal(t, "1 visible, 2 delayed", q.counts())
}
