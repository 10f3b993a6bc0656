package e2e_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// crossingCluster is two broker processes that serve all three protocols. SQS requests go to the first, and HTTP
// requests to the second.
type crossingCluster struct {
	brokers testkit.Cluster
	sqs     *sdk.Client
	http    *client.Client
}

func crossingStart(t *testing.T) *crossingCluster {
	database := pgtest.New(t, pgtest.Finalized()).URL
	c := &crossingCluster{}
	for i := range 2 {
		m := testkit.NewMember(t, fmt.Sprint("broker-", i+1), database)
		m.EnableSQS(t)
		m.EnableKafka(t)
		m.Launch(t)
		c.brokers = append(c.brokers, m)
	}
	for _, m := range c.brokers {
		m.AwaitListening(t)
	}

	c.sqs = sqstest.NewClient(t, c.brokers[0].SQSURL())
	c.http = testkit.NewClient(t, c.brokers[1].URL)
	return c
}

// createQueue takes attributes as pairs of name and value, and returns the queue's URL.
func (c *crossingCluster) createQueue(t *testing.T, name string, attributes ...string) *string {
	t.Helper()
	input := &sdk.CreateQueueInput{QueueName: &name, Attributes: map[string]string{"VisibilityTimeout": "3600"}}
	for i := 0; i < len(attributes); i += 2 {
		input.Attributes[attributes[i]] = attributes[i+1]
	}

	created, err := c.sqs.CreateQueue(t.Context(), input)
	require.NoError(t, err)
	return created.QueueUrl
}

// send returns the message's ID.
func (c *crossingCluster) send(t *testing.T, input *sdk.SendMessageInput) string {
	t.Helper()
	sent, err := c.sqs.SendMessage(t.Context(), input)
	require.NoError(t, err)
	return aws.ToString(sent.MessageId)
}

// receiveInOrder receives count messages with all their attributes. It deletes those of a FIFO queue, which would
// otherwise block their groups.
func (c *crossingCluster) receiveInOrder(t *testing.T, url *string, count int) []types.Message {
	t.Helper()
	ctx := crossingContext(t)
	var messages []types.Message
	for len(messages) < count {
		got, err := c.sqs.ReceiveMessage(ctx, &sdk.ReceiveMessageInput{
			QueueUrl: url, MaxNumberOfMessages: 10, WaitTimeSeconds: 20, MessageAttributeNames: []string{"All"},
			MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
		})
		require.NoError(t, err, "%d of %d messages arrived", len(messages), count)
		messages = append(messages, got.Messages...)
		if !strings.HasSuffix(*url, ".fifo") {
			continue
		}

		for _, m := range got.Messages {
			_, err := c.sqs.DeleteMessage(ctx, &sdk.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle})
			require.NoError(t, err)
		}
	}
	return messages
}

// receive returns count messages by their IDs.
func (c *crossingCluster) receive(t *testing.T, url *string, count int) map[string]types.Message {
	t.Helper()
	byID := map[string]types.Message{}
	for _, m := range c.receiveInOrder(t, url, count) {
		byID[aws.ToString(m.MessageId)] = m
	}
	require.Len(t, byID, count)
	return byID
}

// push returns the message's ID.
func (c *crossingCluster) push(t *testing.T, item client.Item) string {
	t.Helper()
	results, err := c.http.Push(t.Context(), []client.Item{item})
	require.NoError(t, err)
	return results[0].MessageID
}

// popInOrder completes count messages in an HTTP group.
func (c *crossingCluster) popInOrder(t *testing.T, queue string, count int) []client.Message {
	t.Helper()
	ctx := crossingContext(t)
	var messages []client.Message
	for len(messages) < count {
		got, err := c.http.Pop(ctx, client.PopRequest{Queue: queue, Group: "http", Mode: "all", Batch: 100, Wait: true})
		require.NoError(t, err, "%d of %d messages arrived", len(messages), count)
		if got == nil {
			continue
		}

		_, err = c.http.AckBatch(ctx, "http", got.Completed())
		require.NoError(t, err)
		messages = append(messages, got.Messages...)
	}
	return messages
}

// pop returns count messages by their IDs.
func (c *crossingCluster) pop(t *testing.T, queue string, count int) map[string]*client.Message {
	t.Helper()
	byID := map[string]*client.Message{}
	for _, m := range c.popInOrder(t, queue, count) {
		byID[m.ID] = &m
	}
	require.Len(t, byID, count)
	return byID
}

// kafka returns a franz-go client that closes when the test ends.
func (c *crossingCluster) kafka(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	kafka, err := kgo.NewClient(append(
		options,
		kgo.SeedBrokers(c.brokers.KafkaAddresses()...),
		kgo.MetadataMinAge(100*time.Millisecond),
		kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ProducerLinger(0),
	)...)
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	return kafka
}

// consume returns count records as a Kafka group receives them.
func (c *crossingCluster) consume(t *testing.T, topic string, count int) []*kgo.Record {
	t.Helper()
	ctx := crossingContext(t)
	member := c.kafka(t, kgo.ConsumerGroup("kafka-"+topic), kgo.ConsumeTopics(topic))

	var records []*kgo.Record
	for len(records) < count {
		fetches := member.PollFetches(ctx)
		require.NoError(t, ctx.Err(), "%d of %d records arrived", len(records), count)
		records = append(records, fetches.Records()...)
	}
	return records
}

func crossingProduce(t *testing.T, producer *kgo.Client, record *kgo.Record) {
	t.Helper()
	require.NoError(t, producer.ProduceSync(crossingContext(t), record).FirstErr())
}

// crossingContext returns a context that turns a hang into a failure.
func crossingContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	t.Cleanup(cancel)
	return ctx
}
