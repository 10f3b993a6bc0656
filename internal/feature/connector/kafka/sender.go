package kafka

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/feature/connector"
	"waggle/internal/lib/keyhash"
)

const (
	// maxRecordBytes keeps a request below Kafka's default socket.request.max.bytes, 100 MiB.
	maxRecordBytes = 96 << 20
	// diagnosisTimeout bounds the search for the cause of a timeout.
	diagnosisTimeout = time.Second
)

// sender produces to one topic.
//
// Kafka accepts or refuses a batch as a whole, and the library then fails the records behind it too. A refused message
// is therefore sent again in a batch of its own, and only that refusal is permanent.
type sender struct {
	topic string
	// batching makes batches of up to 1 MB. single holds one record at a time, and leaves the size limit to the topic.
	batching, single *client
	// singleSlot is a semaphore for single.
	singleSlot chan struct{}
}

// orderingKey is the context key of the text that selects a record's partition.
type orderingKey struct{}

func open(d *connector.Destination) (connector.Sender, error) {
	batching, err := newProducer(d)
	if err != nil {
		return nil, err
	}

	single, err := newProducer(d, kgo.ProducerBatchMaxBytes(maxRecordBytes))
	if err != nil {
		batching.Close()
		return nil, err
	}

	return &sender{topic: d.Topic, batching: batching, single: single, singleSlot: make(chan struct{}, 1)}, nil
}

func newProducer(d *connector.Destination, options ...kgo.Opt) (*client, error) {
	options = append(
		options,
		kgo.DefaultProduceTopic(d.Topic),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(0),
		// An idempotent producer cannot give up a request in flight, so it would ignore the timeout.
		kgo.DisableIdempotentWrite(),
		kgo.RecordPartitioner(kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
			return partitionOf
		})),
	)
	return newClient(d.Connection, options...)
}

func partitionOf(r *kgo.Record, partitions int) int {
	key, _ := r.Context.Value(orderingKey{}).(string)
	return keyhash.Partition([]byte(key), partitions)
}

// Send implements connector.Sender.
func (s *sender) Send(ctx context.Context, m connector.Message) error {
	err := s.produce(ctx, s.batching, m)
	if !isRefusal(err) {
		return err
	}

	select {
	case s.singleSlot <- struct{}{}:
		defer func() { <-s.singleSlot }()
	case <-ctx.Done():
		return errors.Join(err, ctx.Err())
	}

	err = s.produce(ctx, s.single, m)
	if isRefusal(err) {
		return &connector.SendError{Err: err, Permanent: true}
	}
	return err
}

// Close implements connector.Sender.
func (s *sender) Close() {
	s.batching.Close()
	s.single.Close()
}

// isRefusal reports whether Kafka objects to a batch's content: its size, its timestamps, or a missing key in a
// compacted topic.
func isRefusal(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) ||
		errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}

func (s *sender) produce(ctx context.Context, producer *client, m connector.Message) error {
	record := recordOf(m)
	record.Context = context.WithValue(ctx, orderingKey{}, cmp.Or(string(record.Key), m.Partition))

	err := producer.ProduceSync(ctx, record).FirstErr()
	if err != nil {
		return s.diagnose(ctx, producer, err)
	}
	return nil
}

// recordOf puts a message's exact headers before the others.
func recordOf(m connector.Message) *kgo.Record {
	record := &kgo.Record{Value: m.Body}
	if m.Key != "" {
		record.Key = []byte(m.Key)
	}

	if exact := m.Exact; exact != nil {
		record.Key = exact.Key
		record.Timestamp = exact.Timestamp
		if exact.Null {
			record.Value = nil
		}
		for _, h := range exact.Headers {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: string(h.Name), Value: h.Value})
		}
	}

	for name, values := range m.Header {
		for _, value := range values {
			record.Headers = append(record.Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
	}
	return record
}

// diagnose names the cause of a failure. The library returns only the timeout for what it was retrying.
func (s *sender) diagnose(ctx context.Context, producer *client, err error) error {
	if isRefusal(err) {
		return topicError(s.topic, err)
	}

	if errors.Is(err, context.DeadlineExceeded) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), diagnosisTimeout)
		defer cancel()

		// If this fails too, explain finds the connection failure.
		problems, _ := producer.checkTopics(ctx, s.topic)
		if len(problems) > 0 {
			return problems[0]
		}
	}
	return producer.explain(topicError(s.topic, err))
}
