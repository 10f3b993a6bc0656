package node_test

import (
	"context"
	"strings"
	"testing"
	"time"

	sqs "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// notText is neither JSON nor UTF-8, so it needs record format 4.
var notText = []byte{0, 0xff, 0xfe, '"', '\n'}

// storedData has the old release store what it added to the schema and the record format, and this build read it.
func (u upgrade) storedData(t *testing.T) {
	database := pgtest.New(t, pgtest.Empty())
	key := "WAGGLE_ENCRYPTION_KEY=" + strings.Repeat("0123456789abcdef", 4)
	m := u.start(t, database.URL, 1, key, "WAGGLE_SPOOL_DIR="+t.TempDir())[0]
	s := storage{broker: m, client: testkit.NewClient(t, m.URL), database: database.URL}

	// Each function writes, and returns the check of what it wrote.
	checks := map[string]func(*testing.T){
		"binary messages":    s.binaryMessages(t, "plain", false),
		"encrypted messages": s.binaryMessages(t, "encrypted", true),
		"key group":          s.keyGroup(t),
		"compacted queue":    s.compactedQueue(t),
		"delayed push":       s.delayedPush(t),
		"Kafka topic":        s.kafkaTopic(t),
		"SQS FIFO queue":     s.fifoQueue(t),
		"spool file":         s.spoolFile(t), // last, because it turns on push maintenance
	}
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database.URL), "(select record_floor = 4 from waggle.gate)")

	replace(t, m, testkit.Program(t))
	require.Zero(t, migrate(t, testkit.Program(t), database.URL, "check").code)
	require.NoError(t, s.client.Admin().SetPushMaintenance(t.Context(), false))
	awaitReplay(t, testkit.Cluster{m})
	for name, check := range checks {
		t.Run(name, check)
	}
}

// storage is a broker whose build changes between the writes and their checks.
type storage struct {
	broker   *testkit.Member
	client   *client.Client
	database string
}

func (s storage) configure(t *testing.T, queue string, options map[string]any) {
	_, err := s.client.Configure(t.Context(), client.Configuration{Queue: queue, Options: options})
	require.NoError(t, err)
}

func (s storage) push(t *testing.T, want client.PushStatus, items ...client.Item) {
	results, err := s.client.Push(t.Context(), items)
	require.NoError(t, err)
	for _, result := range results {
		require.Equal(t, want, result.Status)
	}
}

func (s storage) binaryMessages(t *testing.T, queue string, encrypted bool) func(*testing.T) {
	s.configure(t, queue, map[string]any{"encryptionEnabled": encrypted})
	items := []client.Item{
		{Payload: []byte(`{"a":"é"}`), Key: "k", Headers: restingHeaders, SchemaVersion: 3},
		{Bytes: notText, Wire: &client.Wire{Key: notText, Timestamp: new(int64(1234))}},
		{Bytes: []byte(strings.Repeat("compressed in blocks, ", 10_000))},
	}
	for i := range items {
		items[i].Queue, items[i].Partition, items[i].TransactionID = queue, "p", strings.Repeat("x", i+1)
		s.push(t, client.Queued, items[i])
	}
	before, err := s.client.Fetch(t.Context(), queue, "p", 0)
	require.NoError(t, err)
	require.Len(t, before.Records, len(items))

	return func(t *testing.T) {
		s.push(t, client.Duplicate, items...)
		after, err := s.client.Fetch(t.Context(), queue, "p", 0)
		require.NoError(t, err)
		require.Equal(t, before, after)

		messages := testkit.ReceiveMessages(t, s.client, queue, len(items))
		require.Equal(t, restingHeaders, messages[0].Headers)
		require.Equal(t, notText, messages[1].Bytes())
		require.Equal(t, items[2].Bytes, messages[2].Bytes())
	}
}

// keyGroup leaves a dead letter, a leased message, a completed one after it, and one that waits for the lease.
func (s storage) keyGroup(t *testing.T) func(*testing.T) {
	s.configure(t, "keys", map[string]any{"leaseTime": 3600})
	item := func(id, key string) client.Item {
		return client.Item{Queue: "keys", Partition: "p", TransactionID: id, Key: key, Bytes: notText}
	}
	s.push(t, client.Queued, item("dead", "a"), item("leased", "b"), item("completed", "c"))

	pop := client.PopRequest{Queue: "keys", Group: "g", Mode: "all", Batch: 10, Delivery: client.PerKey}
	got, err := s.client.Pop(t.Context(), pop)
	require.NoError(t, err)
	acks := got.Completed()
	require.Len(t, acks, 3)
	acks[0].Status = client.DeadLetter
	requireAcked(t, s.client, []client.Ack{acks[0], acks[2]})
	s.push(t, client.Queued, item("waiting", "b"))

	letters, err := s.client.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "keys"})
	require.NoError(t, err)
	require.Len(t, letters, 1)

	return func(t *testing.T) {
		after, err := s.client.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: "keys"})
		require.NoError(t, err)
		require.Equal(t, letters, after)

		require.Empty(t, popAndComplete(t, s.client, pop), "the old release's lease holds its key")
		requireAcked(t, s.client, acks[1:2])
		pop.Wait = true
		require.Equal(t, []string{"waiting"}, popAndComplete(t, s.client, pop))
	}
}

func (s storage) compactedQueue(t *testing.T) func(*testing.T) {
	s.configure(t, "prices", map[string]any{"compaction": true, "compactionDelaySeconds": 0, "keyPartitions": 1})
	s.push(t, client.Queued,
		client.Item{Queue: "prices", Key: "apple", Payload: []byte("40")},
		client.Item{Queue: "prices", Key: "pear", Payload: []byte("55")},
		client.Item{Queue: "prices", Key: "apple", Payload: []byte("45")},
		client.Tombstone("prices", "pear"),
	)
	apple, err := s.client.Latest(t.Context(), client.KeyQuery{Queue: "prices", Key: "apple"})
	require.NoError(t, err)
	require.Equal(t, "45", string(apple.Data))

	var compacted client.Fetched
	testkit.Eventually(t, "the old release compacts the queue", func() bool {
		_ = s.client.Admin().RunJob(t.Context(), "compaction") // fails until the broker is the leader
		compacted, err = s.client.Fetch(t.Context(), "prices", apple.Partition, 0)
		require.NoError(t, err)
		return len(compacted.Records) == 2
	})

	return func(t *testing.T) {
		after, err := s.client.Fetch(t.Context(), "prices", apple.Partition, 0)
		require.NoError(t, err)
		require.Equal(t, compacted, after)

		latest, err := s.client.Latest(t.Context(), client.KeyQuery{Queue: "prices", Key: "apple"})
		require.NoError(t, err)
		require.Equal(t, apple, latest)
		_, err = s.client.Latest(t.Context(), client.KeyQuery{Queue: "prices", Key: "pear"})
		require.ErrorIs(t, err, client.ErrNotFound)
	}
}

func (s storage) delayedPush(t *testing.T) func(*testing.T) {
	item := client.Item{Queue: "delayed", TransactionID: "1", Bytes: notText, Delay: time.Hour}
	_, err := s.client.Push(t.Context(), []client.Item{item})
	require.NoError(t, err)

	return func(t *testing.T) {
		s.push(t, client.Duplicate, item)
		testkit.RunSQL(t, testkit.ConnectTo(t, s.database), "update waggle.timer set due_at = now()")
		messages := testkit.FiredMessages(t, s.client, "delayed")
		require.Len(t, messages, 1)
		require.Equal(t, notText, messages[0].Bytes())
	}
}

func (s storage) spoolFile(t *testing.T) func(*testing.T) {
	require.NoError(t, s.client.Admin().SetPushMaintenance(t.Context(), true))
	s.push(t, client.Buffered, client.Item{Queue: "spooled", Bytes: notText, Headers: restingHeaders})

	return func(t *testing.T) {
		messages := testkit.ReceiveMessages(t, s.client, "spooled", 1)
		require.Len(t, messages, 1)
		require.Equal(t, notText, messages[0].Bytes())
		require.Equal(t, restingHeaders, messages[0].Headers)
	}
}

// kafkaTopic leaves records that only Kafka can express, and a group that has committed the first of them.
func (s storage) kafkaTopic(t *testing.T) func(*testing.T) {
	connect := func(t *testing.T, options ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.broker.KafkaAddress()))...)
		require.NoError(t, err)
		return c
	}
	member := []kgo.Opt{kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("topic"), kgo.DisableAutoCommit()}

	producer := connect(t, kgo.DefaultProduceTopic("topic"), kgo.StopProducerOnDataLossDetected())
	t.Cleanup(producer.Close)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "topic", NumPartitions: 1, ReplicationFactor: 1}}
	_, err := create.RequestWith(t.Context(), producer)
	require.NoError(t, err)

	headers := []kgo.RecordHeader{{Key: "h", Value: notText}, {Key: "h"}}
	records := []*kgo.Record{
		{Value: []byte("committed")},
		{Key: notText, Value: notText, Headers: headers, Timestamp: time.UnixMilli(1234)},
		{Key: []byte("tombstone")},
		{Value: []byte("from the same producer, after the upgrade")},
	}
	require.NoError(t, producer.ProduceSync(t.Context(), records[:3]...).FirstErr())

	first := connect(t, member...)
	defer first.Close()
	require.NoError(t, first.CommitRecords(t.Context(), pollRecords(t, first, 1)[0]))

	return func(t *testing.T) {
		require.NoError(t, producer.ProduceSync(t.Context(), records[3]).FirstErr())
		second := connect(t, member...)
		defer second.Close()

		for i, got := range pollRecords(t, second, 3) {
			want := records[i+1]
			require.EqualValues(t, i+1, got.Offset)
			require.Equal(t, want.Key, got.Key)
			require.Equal(t, want.Value, got.Value)
			require.ElementsMatch(t, want.Headers, got.Headers)
			require.Equal(t, want.Timestamp.UnixMilli(), got.Timestamp.UnixMilli())
		}
	}
}

// pollRecords polls until it has at least count records.
func pollRecords(t *testing.T, c *kgo.Client, count int) []*kgo.Record {
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()

	var records []*kgo.Record
	for len(records) < count {
		fetches := c.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// fifoQueue leaves a group of two messages, the first of which is in flight.
func (s storage) fifoQueue(t *testing.T) func(*testing.T) {
	c := sqstest.NewClient(t, s.broker.SQSURL())
	queue, err := c.CreateQueue(t.Context(), &sqs.CreateQueueInput{
		QueueName: new("orders.fifo"), Attributes: map[string]string{"FifoQueue": "true", "VisibilityTimeout": "3600"},
	})
	require.NoError(t, err)

	attributes := map[string]types.MessageAttributeValue{"a": {DataType: new("Binary.raw"), BinaryValue: notText}}
	send := func(t *testing.T, body string) *sqs.SendMessageOutput {
		sent, err := c.SendMessage(t.Context(), &sqs.SendMessageInput{
			QueueUrl: queue.QueueUrl, MessageBody: &body, MessageAttributes: attributes,
			MessageGroupId: new("g"), MessageDeduplicationId: &body,
		})
		require.NoError(t, err)
		return sent
	}
	receive := func(t *testing.T, count int32) []types.Message {
		got, err := c.ReceiveMessage(t.Context(), &sqs.ReceiveMessageInput{
			QueueUrl: queue.QueueUrl, MaxNumberOfMessages: count, MessageAttributeNames: []string{"All"},
		})
		require.NoError(t, err)
		return got.Messages
	}
	send(t, "first")
	second := send(t, "second")
	inFlight := receive(t, 1)
	require.Len(t, inFlight, 1)

	return func(t *testing.T) {
		// The first client's connections ended with the old broker, and it does not retry.
		c = sqstest.NewClient(t, s.broker.SQSURL())
		require.Equal(t, second.MessageId, send(t, "second").MessageId, "the deduplication ID still counts")
		require.Empty(t, receive(t, 10), "the message in flight holds its group")

		_, err := c.DeleteMessage(t.Context(), &sqs.DeleteMessageInput{
			QueueUrl: queue.QueueUrl, ReceiptHandle: inFlight[0].ReceiptHandle,
		})
		require.NoError(t, err)
		rest := receive(t, 10)
		require.Len(t, rest, 1)
		require.Equal(t, second.MessageId, rest[0].MessageId)
		require.Equal(t, "second", *rest[0].Body)
		require.Equal(t, attributes, rest[0].MessageAttributes)
	}
}

// popAndComplete returns the transaction IDs of one pop.
func popAndComplete(t *testing.T, c *client.Client, request client.PopRequest) []string {
	t.Helper()
	got, err := c.Pop(t.Context(), request)
	require.NoError(t, err)
	if got == nil {
		return nil
	}

	var ids []string
	for i := range got.Messages {
		ids = append(ids, got.Messages[i].TransactionID)
	}
	requireAcked(t, c, got.Completed())
	return ids
}

func requireAcked(t *testing.T, c *client.Client, acks []client.Ack) {
	t.Helper()
	results, err := c.AckEach(t.Context(), "g", acks)
	require.NoError(t, err)
	for _, result := range results {
		require.True(t, result.Success, result.Error)
	}
}
