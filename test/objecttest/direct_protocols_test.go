package objecttest

import (
	"context"
	"crypto/rand"
	"hash/crc32"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
)

func (b *broker) producer(options ...kgo.Opt) *kgo.Client {
	return b.kafka(append(options, kgo.DefaultProduceTopic(queue), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond))...)
}

// largeRecords returns records for two partitions. Ten of them make a large push.
func largeRecords(count int) []*kgo.Record {
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Partition: int32(i % 2), Value: randomPayload(largePush / 10)}
	}
	return records
}

// requireRecords replaces the only broker, and compares the whole topic with the records.
func (s *site) requireRecords(ctx context.Context, only *broker, want []*kgo.Record) {
	s.t.Helper()
	s.requireReferences(queue)
	require.Equal(s.t, len(want), s.sumOver(queue, "count"))
	only.stop()

	var got []*kgo.Record
	consumer := s.start().kafka(kgo.ConsumeTopics(queue), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for len(got) < len(want) && ctx.Err() == nil {
		got = append(got, consumer.PollFetches(ctx).Records()...)
	}

	checksums := func(records []*kgo.Record) map[int32][]uint32 {
		sums := map[int32][]uint32{}
		for _, r := range records {
			sums[r.Partition] = append(sums[r.Partition], crc32.ChecksumIEEE(r.Value))
		}
		return sums
	}
	require.Equal(s.t, checksums(want), checksums(got))
}

// directIdempotentProducer keeps several requests in flight while uploads overtake each other, the broker is killed,
// and an upload fails.
func directIdempotentProducer(t *testing.T, endpoint string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Timeout)
	defer cancel()
	s := newSite(t, endpoint)
	leader := s.startDirect()
	s.configure("keyPartitions=2")

	var puts atomic.Int64
	isKilled := make(chan struct{})
	first := leader.Process
	s.proxy.Inject(s3test.Only(s3test.Put, func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		switch n := puts.Add(1); {
		case n == 4:
			first.Kill()
			close(isKilled)
		case n > 8:
			s3test.Outage(w, r, store)
		default:
			s3test.Delay(time.Duration(n%2)*300*time.Millisecond)(w, r, store)
		}
	}))

	sent := largeRecords(1500)
	producer := leader.producer()
	produced := make(chan error, 1)
	go func() { produced <- producer.ProduceSync(ctx, sent...).FirstErr() }()
	select {
	case <-isKilled:
	case err := <-produced:
		t.Fatalf("the producer ended after %d uploads: %v", puts.Load(), err)
	}
	leader.Restart(t)
	require.NoError(t, <-produced)
	require.Positive(t, leader.Metric(t, inlineBytes))

	for i, record := range sent {
		require.EqualValues(t, i/2, record.Offset)
	}
	s.proxy.Inject(nil)
	s.requireRecords(ctx, leader, sent)
}

// directTransactionalProducer ends transactions between the uploads of another producer.
func directTransactionalProducer(t *testing.T, endpoint string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Timeout)
	defer cancel()
	s := newSite(t, endpoint)
	leader := s.startDirect()
	s.configure("keyPartitions=2")
	plain, transactional := leader.producer(), leader.producer(kgo.TransactionalID("t"))

	var want []*kgo.Record
	for _, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		inside, outside := largeRecords(40), largeRecords(40)
		require.NoError(t, transactional.BeginTransaction())
		require.NoError(t, transactional.ProduceSync(ctx, inside...).FirstErr())
		require.NoError(t, plain.ProduceSync(ctx, outside...).FirstErr())
		require.NoError(t, transactional.EndTransaction(ctx, end))

		want = append(want, outside...)
		if end == kgo.TryCommit {
			want = append(want, inside...)
		}
	}
	s.requireRecords(ctx, leader, want)
}

func directSQS(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	receiver := sqstest.NewClient(t, s.startReader().SQSURL())
	sender := sqstest.NewClient(t, s.startDirect().SQSURL())

	for _, name := range []string{"standard", "ordered.fifo"} {
		url, sent := sendToNewQueue(t, sender, name)
		s.run("queue", "configure", name, "storage=direct")
		if isFIFO(name) {
			// Deduplication across message groups needs a transaction, which stays in PostgreSQL.
			sent = append(sent, sendBatch(t, sender, url, largePush/10)...)
			_, err := sender.SetQueueAttributes(t.Context(), &sqs.SetQueueAttributesInput{
				QueueUrl: url, Attributes: map[string]string{"DeduplicationScope": "messageGroup"},
			})
			require.NoError(t, err)
		}

		for _, size := range []int{largePush / 10, 100, largePush / 10} {
			sent = append(sent, sendBatch(t, sender, url, size)...)
		}
		s.requireReferences(name)
		require.Equal(t, len(sent), s.sumOver(name, "count"))
		s.requireSQSMessages(receiver, url, sent)
	}
}

// sendBatch sends ten messages, twice if the queue deduplicates. It returns the ID of each, followed by its body.
func sendBatch(t *testing.T, sender *sqs.Client, url *string, size int) (sent []string) {
	batch := &sqs.SendMessageBatchInput{QueueUrl: url}
	for i := range 10 {
		message := types.SendMessageBatchRequestEntry{Id: new(strconv.Itoa(i))}
		message.MessageBody = new(string(randomPayload(size)))
		if isFIFO(*url) {
			message.MessageGroupId = new("g")
			message.MessageDeduplicationId = new(rand.Text())
		}
		batch.Entries = append(batch.Entries, message)
	}

	result, err := sender.SendMessageBatch(t.Context(), batch)
	require.NoError(t, err)
	require.Empty(t, result.Failed)
	for i, message := range result.Successful {
		sent = append(sent, *message.MessageId+*batch.Entries[i].MessageBody)
	}

	if isFIFO(*url) {
		retried, err := sender.SendMessageBatch(t.Context(), batch)
		require.NoError(t, err)
		require.Equal(t, result.Successful, retried.Successful)
	}
	return sent
}
