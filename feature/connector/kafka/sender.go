package kafka

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/feature/connector"
	"waggle/internal/domain/keyhash"
)

const (
	// maxRecordBytes keeps a request below Kafka's default socket.request.max.bytes, 100 MiB.
	maxRecordBytes = 96 << 20
	// diagnosisTimeout bounds the search for the cause of a timeout.
	diagnosisTimeout = time.Second
)

// sender produces to one topic, or to those of a template.
//
// Kafka accepts or refuses a batch as a whole, and the library then fails the records behind it too. A refused message
// is therefore sent again in a batch of its own, and only that refusal is permanent.
type sender struct {
	config *connector.Destination
	// topics is nil without a template.
	topics *topicSet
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

	s := &sender{config: d, batching: batching, single: single, singleSlot: make(chan struct{}, 1)}
	if d.Template != nil {
		s.topics = newTopicSet(batching, single)
	}
	return s, nil
}

func newProducer(d *connector.Destination, options ...kgo.Opt) (*client, error) {
	if d.Template != nil {
		// The records of a deleted topic would wait for several metadata requests, and hold up other topics.
		options = append(options, kgo.UnknownTopicRetries(0))
	}

	options = append(
		options,
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(0),
		compression(d.Compression),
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
	m.Address = s.config.AddressOf(m)
	if s.topics == nil {
		return s.send(ctx, m)
	}
	return s.topics.use(ctx, m.Address, func() error { return s.send(ctx, m) })
}

func (s *sender) send(ctx context.Context, m connector.Message) error {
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
	if s.topics != nil {
		s.topics.purging.Wait()
	}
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
		return diagnose(ctx, producer, m.Address, err)
	}
	return nil
}

// recordOf puts a message's exact headers before the others.
func recordOf(m connector.Message) *kgo.Record {
	record := &kgo.Record{Topic: m.Address, Value: m.Body}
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
func diagnose(ctx context.Context, producer *client, topic string, err error) error {
	if isRefusal(err) {
		return topicError(topic, err)
	}

	if errors.Is(err, context.DeadlineExceeded) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), diagnosisTimeout)
		defer cancel()

		// If this fails too, explain finds the connection failure.
		problems, _ := producer.checkTopics(ctx, topic)
		if len(problems) > 0 {
			return problems[0]
		}
	}
	return producer.explain(topicError(topic, err))
}
