package workload

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/kafka/kafkatest"
	"waggle/client"
	"waggle/internal/testkit"
)

// Kafka is a path from Kafka producers to consumer groups.
type Kafka struct {
	// CommitEach commits offsets after every fetch, instead of every few seconds.
	CommitEach bool
	// Transactional produces each message in its own transaction.
	Transactional bool
	// ConsumerProtocol lets the broker assign the partitions, as with group.protocol=consumer.
	ConsumerProtocol bool
}

// Start runs a group with one member for each topic. Its partitions have their leaders on all brokers.
func (k Kafka) Start(t *testing.T, s *Site) *Traffic {
	s.start(t, testkit.StartKafkaCluster)
	kafkatest.AwaitLeaders(t, s.brokers.KafkaAddresses()...)

	var fetched counter
	running := consumers(t)
	for _, topic := range s.Queues {
		_, err := s.clients[0].Configure(t.Context(), client.Configuration{Queue: topic})
		require.NoError(t, err)

		// The wait is the default of the Java client and of librdkafka. franz-go's own is ten times longer.
		options := []kgo.Opt{kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(time.Second / 2)}
		if k.ConsumerProtocol {
			options = append(options, kgo.ServerSideBalancer())
		}
		c := s.kafkaClient(t, options...)
		running.Go(func() { k.consume(t.Context(), s, c, &fetched) })
	}

	var producers []*producer
	for i := range s.brokers {
		options := []kgo.Opt{kgo.MetadataMinAge(500 * time.Millisecond)} // the wait for each new topic
		if k.Transactional {
			options = append(options, kgo.TransactionalID(fmt.Sprintf("producer-%d", i)))
		}
		p := &producer{client: s.kafkaClient(t, options...)}
		t.Cleanup(p.client.Close)
		producers = append(producers, p)
	}

	send := func(ctx context.Context, m Message) error {
		record := &kgo.Record{Topic: s.Queues[m.Queue], Key: []byte(m.keyName()), Value: []byte("1")}
		if k.Transactional {
			return producers[m.Broker].transact(ctx, record)
		}
		return producers[m.Broker].client.ProduceSync(ctx, record).FirstErr()
	}
	return &Traffic{Send: send, Arrived: fetched.count}
}

func (s *Site) kafkaClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.brokers.KafkaAddresses()...))...)
	require.NoError(t, err)
	return c
}

func (k Kafka) consume(ctx context.Context, s *Site, c *kgo.Client, fetched *counter) {
	defer c.Close()
	for ctx.Err() == nil {
		records := c.PollFetches(ctx).NumRecords()
		if records > 0 {
			s.delivered()
		}
		for k.CommitEach && ctx.Err() == nil && c.CommitUncommittedOffsets(ctx) != nil {
			testkit.BackOff(ctx)
		}
		fetched.Add(int64(records))
	}
}

type producer struct {
	client *kgo.Client
	// mu is held during a transaction, because a producer has one at a time.
	mu sync.Mutex
}

func (p *producer) transact(ctx context.Context, record *kgo.Record) error {
	p.mu.Lock()
	defer p.mu.Unlock()

	if err := p.client.BeginTransaction(); err != nil {
		return err
	}
	if err := p.client.ProduceSync(ctx, record).FirstErr(); err != nil {
		return err
	}
	return p.client.EndTransaction(ctx, kgo.TryCommit)
}
