package workload

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
)

const defaultPartitions = 16

// SQS sends, receives and deletes messages of standard queues.
func SQS(t *testing.T, s *Site) *Traffic { return startSQS(t, s, false) }

// SQSFIFO is SQS for FIFO queues.
func SQSFIFO(t *testing.T, s *Site) *Traffic { return startSQS(t, s, true) }

// startSQS runs a long poll for each queue on each broker.
func startSQS(t *testing.T, s *Site, fifo bool) *Traffic {
	require.NoError(t, os.Setenv("AWS_EC2_METADATA_DISABLED", "true")) // a parallel test cannot use t.Setenv
	s.start(t, testkit.StartSQSCluster)
	withRetries := func(o *sqs.Options) { o.Retryer = retry.NewStandard() }
	var clients []*sqs.Client
	for _, endpoint := range s.brokers.SQSURLs() {
		clients = append(clients, sqstest.NewClient(t, endpoint, withRetries))
	}

	var deleted counter
	var urls []*string
	running := consumers(t)
	for _, queue := range s.Queues {
		input := &sqs.CreateQueueInput{QueueName: aws.String(queue)}
		if fifo {
			input.QueueName = aws.String(queue + ".fifo")
			input.Attributes = map[string]string{"FifoQueue": "true"}
		}
		created, err := clients[0].CreateQueue(t.Context(), input)
		require.NoError(t, err)

		urls = append(urls, created.QueueUrl)
		for _, c := range clients[:s.consumingBrokers()] {
			running.Go(func() {
				for t.Context().Err() == nil {
					if s.receiveAndDelete(t.Context(), c, created.QueueUrl, &deleted) != nil {
						testkit.BackOff(t.Context()) // a slow machine causes timeouts
					}
				}
			})
		}
	}

	send := func(ctx context.Context, m Message) error {
		input := &sqs.SendMessageInput{QueueUrl: urls[m.Queue], MessageBody: aws.String("1")}
		if fifo {
			input.MessageGroupId = aws.String(m.keyName())
			input.MessageDeduplicationId = aws.String(uuid.NewString())
		}
		_, err := clients[m.Broker].SendMessage(ctx, input)
		return err
	}
	if fifo {
		return &Traffic{Send: send, Arrived: deleted.count}
	}
	return &Traffic{Send: send, Arrived: deleted.count, Partitions: defaultPartitions}
}

// receiveAndDelete makes one long poll, and deletes its messages.
func (s *Site) receiveAndDelete(ctx context.Context, c *sqs.Client, url *string, deleted *counter) error {
	input := &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: 10, WaitTimeSeconds: 20}
	// A peer that saw the lease checks it once when it would end. That must not count as the cost of an idle queue.
	input.VisibilityTimeout = 600
	received, err := c.ReceiveMessage(ctx, input)
	if err != nil {
		return err
	}

	for _, m := range received.Messages {
		s.delivered()
		_, err := c.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle})
		if err != nil {
			return err
		}
		deleted.Add(1)
	}
	return nil
}

// Timers sends delayed messages. It has no consumers, so that it counts only the timers' own work. Each queue also
// has a timer and a schedule that are not due.
func Timers(t *testing.T, s *Site) *Traffic {
	s.start(t, testkit.StartCluster)
	for _, queue := range s.Queues {
		item := client.Item{Queue: queue, Payload: json.RawMessage("1")}
		_, err := s.clients[0].Timers(t.Context(), client.TimerAfter("later", time.Hour, item))
		require.NoError(t, err)

		_, err = s.clients[0].PutSchedule(t.Context(), client.Schedule{Name: queue, Cron: "0 0 29 2 *", Queue: queue})
		require.NoError(t, err)
	}

	send := func(ctx context.Context, m Message) error { return s.push(ctx, m, client.WithDelay(time.Second)) }
	return &Traffic{Send: send, Arrived: s.stored(t)}
}

// Outbox inserts rows as an application does. Like Timers, it has no consumers.
func Outbox(t *testing.T, s *Site) *Traffic {
	s.start(t, testkit.StartCluster)
	send := func(ctx context.Context, m Message) error {
		const insert = "insert into waggle.outbox (topic, key, payload) values ($1, $2, '1')"
		_, err := s.Direct.Exec(ctx, insert, s.Queues[m.Queue], m.keyName())
		return err
	}
	return &Traffic{Send: send, Arrived: s.stored(t)}
}

// Destinations gives each queue an HTTP destination, which all brokers run.
func Destinations(t *testing.T, s *Site) *Traffic {
	var posted counter
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { posted.Add(1) }))
	t.Cleanup(receiver.Close)

	var file strings.Builder
	for _, queue := range s.Queues {
		fmt.Fprintf(&file, "  %s: {type: http, queue: %s, baseUrl: %q}\n", queue, queue, receiver.URL)
	}
	s.start(t, testkit.StartCluster, testkit.ConnectorsFile(t, "destinations:\n%s", file.String()))

	send := func(ctx context.Context, m Message) error { return s.push(ctx, m) }
	return &Traffic{Send: send, Arrived: posted.count}
}
