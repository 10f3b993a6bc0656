package triptest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/frontend/sqs/sqstest"
	"waggle/internal/testkit"
)

const keysPerQueue, defaultPartitions = 4, 16

// message says where a message goes. Its fields are indexes.
type message struct{ queue, broker, key int }

func (m message) keyName() string { return fmt.Sprintf("key-%d", m.key) }

// traffic is the two ends of a path.
type traffic struct {
	send func(context.Context, message) error
	// arrived counts the messages that have reached the end.
	arrived func() int
	// partitions is how many partitions of each queue the messages take turns over, or 0 if their keys decide.
	partitions int
}

// path is one way for messages to travel. start starts the brokers and the consumers.
type path struct {
	name  string
	start func(*testing.T, *site) *traffic
}

var paths = []path{
	{"partition", func(t *testing.T, s *site) *traffic { return startWorkers(t, s, worker.PerPartition) }},
	{"key", func(t *testing.T, s *site) *traffic { return startWorkers(t, s, worker.PerKey) }},
	{"sqs", func(t *testing.T, s *site) *traffic { return startSQS(t, s, false) }},
	{"sqs_fifo", func(t *testing.T, s *site) *traffic { return startSQS(t, s, true) }},
	{"kafka", startKafka},
	{"timer", startTimers},
	{"outbox", startOutbox},
	{"destination", startDestinations},
}

// counter counts the messages that consumers have received.
type counter struct{ atomic.Int64 }

func (c *counter) count() int { return int(c.Load()) }

// startWorkers runs a worker for each queue on each broker.
func startWorkers(t *testing.T, s *site, delivery client.DeliveryMode) *traffic {
	s.start(t, testkit.StartCluster)
	var handled counter
	handler := worker.Handle(func(context.Context, worker.Message[int]) error {
		handled.Add(1)
		return nil
	})

	running := consumers(t)
	for _, queue := range s.queues {
		config := worker.Config{Queue: queue, Group: "audit", Delivery: delivery, Logger: slog.New(slog.DiscardHandler)}
		for _, c := range s.clients {
			running.Go(func() { assert.NoError(t, worker.Run(t.Context(), c, config, handler)) })
		}
	}

	send := func(ctx context.Context, m message) error { return s.push(ctx, m) }
	return &traffic{send: send, arrived: handled.count}
}

// startSQS runs a long poll for each queue on each broker.
func startSQS(t *testing.T, s *site, fifo bool) *traffic {
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	s.start(t, testkit.StartSQSCluster)
	withRetries := func(o *sqs.Options) { o.Retryer = retry.NewStandard() }
	var clients []*sqs.Client
	for _, endpoint := range s.brokers.SQSURLs() {
		clients = append(clients, sqstest.NewClient(t, endpoint, withRetries))
	}

	var deleted counter
	var urls []*string
	running := consumers(t)
	for _, queue := range s.queues {
		input := &sqs.CreateQueueInput{QueueName: aws.String(queue)}
		if fifo {
			input.QueueName = aws.String(queue + ".fifo")
			input.Attributes = map[string]string{"FifoQueue": "true"}
		}
		created, err := clients[0].CreateQueue(t.Context(), input)
		require.NoError(t, err)

		urls = append(urls, created.QueueUrl)
		for _, c := range clients {
			running.Go(func() {
				for t.Context().Err() == nil {
					if receiveAndDelete(t.Context(), c, created.QueueUrl, &deleted) != nil {
						testkit.BackOff(t.Context()) // a slow machine causes timeouts
					}
				}
			})
		}
	}

	send := func(ctx context.Context, m message) error {
		input := &sqs.SendMessageInput{QueueUrl: urls[m.queue], MessageBody: aws.String("1")}
		if fifo {
			input.MessageGroupId = aws.String(m.keyName())
			input.MessageDeduplicationId = aws.String(uuid.NewString())
		}
		_, err := clients[m.broker].SendMessage(ctx, input)
		return err
	}
	if fifo {
		return &traffic{send: send, arrived: deleted.count}
	}
	return &traffic{send: send, arrived: deleted.count, partitions: defaultPartitions}
}

// receiveAndDelete makes one long poll, and deletes its messages.
func receiveAndDelete(ctx context.Context, c *sqs.Client, url *string, deleted *counter) error {
	input := &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: 10, WaitTimeSeconds: 20}
	// A peer that saw the lease checks it once when it would end. That must not count as the cost of an idle queue.
	input.VisibilityTimeout = 600
	received, err := c.ReceiveMessage(ctx, input)
	if err != nil {
		return err
	}

	for _, m := range received.Messages {
		_, err := c.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle})
		if err != nil {
			return err
		}
		deleted.Add(1)
	}
	return nil
}

// startKafka runs a group with one member for each topic. Its partitions have their leaders on all brokers.
func startKafka(t *testing.T, s *site) *traffic {
	s.start(t, testkit.StartKafkaCluster)
	newClient := func(options ...kgo.Opt) *kgo.Client {
		c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.brokers.KafkaAddresses()...))...)
		require.NoError(t, err)
		return c
	}

	var fetched counter
	running := consumers(t)
	for _, topic := range s.queues {
		_, err := s.clients[0].Configure(t.Context(), client.Configuration{Queue: topic})
		require.NoError(t, err)

		// The wait is the default of the Java client and of librdkafka. franz-go's own is ten times longer.
		c := newClient(kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(500*time.Millisecond))
		running.Go(func() {
			defer c.Close()
			for t.Context().Err() == nil {
				fetched.Add(int64(c.PollFetches(t.Context()).NumRecords()))
			}
		})
	}

	var producers []*kgo.Client
	for range s.brokers {
		producer := newClient(kgo.MetadataMinAge(500 * time.Millisecond)) // the wait for each new topic
		t.Cleanup(producer.Close)
		producers = append(producers, producer)
	}
	send := func(ctx context.Context, m message) error {
		record := &kgo.Record{Topic: s.queues[m.queue], Key: []byte(m.keyName()), Value: []byte("1")}
		return producers[m.broker].ProduceSync(ctx, record).FirstErr()
	}
	return &traffic{send: send, arrived: fetched.count}
}

// startTimers sends delayed messages. It has no consumers, so that it counts only the timers' own work. Each queue also
// has a timer and a schedule that are not due.
func startTimers(t *testing.T, s *site) *traffic {
	s.start(t, testkit.StartCluster)
	for _, queue := range s.queues {
		item := client.Item{Queue: queue, Payload: json.RawMessage("1")}
		_, err := s.clients[0].Timers(t.Context(), client.TimerAfter("later", time.Hour, item))
		require.NoError(t, err)

		_, err = s.clients[0].PutSchedule(t.Context(), client.Schedule{Name: queue, Cron: "0 0 29 2 *", Queue: queue})
		require.NoError(t, err)
	}

	send := func(ctx context.Context, m message) error { return s.push(ctx, m, client.WithDelay(time.Second)) }
	return &traffic{send: send, arrived: s.stored(t)}
}

// startOutbox inserts rows as an application does. Like startTimers, it has no consumers.
func startOutbox(t *testing.T, s *site) *traffic {
	s.start(t, testkit.StartCluster)
	send := func(ctx context.Context, m message) error {
		const insert = "insert into waggle.outbox (topic, key, payload) values ($1, $2, '1')"
		_, err := s.direct.Exec(ctx, insert, s.queues[m.queue], m.keyName())
		return err
	}
	return &traffic{send: send, arrived: s.stored(t)}
}

// startDestinations gives each queue an HTTP destination, which all brokers run.
func startDestinations(t *testing.T, s *site) *traffic {
	var posted counter
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posted.Add(1) }))
	t.Cleanup(receiver.Close)

	var file strings.Builder
	for _, queue := range s.queues {
		fmt.Fprintf(&file, "  %s: {type: http, queue: %s, baseUrl: %q}\n", queue, queue, receiver.URL)
	}
	s.start(t, testkit.StartCluster, testkit.ConnectorsFile(t, "destinations:\n%s", file.String()))

	send := func(ctx context.Context, m message) error { return s.push(ctx, m) }
	return &traffic{send: send, arrived: posted.count}
}
