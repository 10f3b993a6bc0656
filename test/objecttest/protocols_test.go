package objecttest

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit"
	"waggle/internal/testkit/s3test"
	"waggle/internal/testkit/tiered"
)

// kafka returns a client, which also uses any other broker that runs.
func (b *broker) kafka(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.KafkaAddress()))...)
	require.NoError(b.t, err)
	b.t.Cleanup(c.Close)
	return c
}

func kafkaClient(t *testing.T, endpoint string) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Timeout)
	defer cancel()
	s := newSite(t, endpoint)
	leader := s.start()

	var sent []*kgo.Record
	producer := leader.kafka(kgo.AllowAutoTopicCreation())
	for i := range 30 {
		sent = append(sent, &kgo.Record{
			Topic: queue, Key: []byte("key"), Value: append(randomPayload(1000), 0xff),
			Headers: []kgo.RecordHeader{{Key: "number", Value: []byte{byte(i)}}},
		})
		require.NoError(t, producer.ProduceSync(ctx, sent[i]).FirstErr())
	}
	s.tier(queue)
	s.awaitTiered()
	leader.stop()

	s.proxy.Inject(s3test.Outage)
	consumer := s.start().kafka(kgo.ConsumeTopics(queue), kgo.ConsumerGroup("g"), kgo.KeepRetryableFetchErrors())
	require.ErrorIs(t, consumer.PollFetches(ctx).Err(), kerr.KafkaStorageError)

	s.proxy.Inject(nil)
	var got []*kgo.Record
	for len(got) < len(sent) && ctx.Err() == nil {
		got = append(got, consumer.PollFetches(ctx).Records()...)
	}
	require.Len(t, got, len(sent))
	contents := func(r *kgo.Record) []any { return []any{r.Offset, r.Key, r.Value, r.Headers, r.Timestamp.UnixMilli()} }
	for i := range sent {
		require.Equal(t, contents(sent[i]), contents(got[i]))
	}
}

func sqsClient(t *testing.T, endpoint string) {
	s := newSite(t, endpoint)
	sender := sqstest.NewClient(t, s.start().SQSURL())
	receiver := sqstest.NewClient(t, s.startReader().SQSURL())

	for _, name := range []string{"standard", "ordered.fifo"} {
		url, sent := sendToNewQueue(t, sender, name)
		s.tier(name)
		s.awaitTiered()

		s.proxy.Inject(s3test.Outage)
		_, err := receiver.ReceiveMessage(t.Context(), &sqs.ReceiveMessageInput{QueueUrl: url, MaxNumberOfMessages: 10})
		require.Error(t, err)
		require.True(t, retry.NewStandard().IsErrorRetryable(err), "%v", err)

		s.proxy.Inject(nil)
		s.requireSQSMessages(receiver, url, sent)
	}
}

// requireSQSMessages receives and deletes the messages, each of which must be at its first attempt.
func (s *site) requireSQSMessages(receiver *sqs.Client, url *string, sent []string) {
	t := s.t
	receive := &sqs.ReceiveMessageInput{
		QueueUrl: url, MaxNumberOfMessages: 10,
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{"All"},
	}

	var got []string
	s.await("all messages have arrived", func() bool {
		response, err := receiver.ReceiveMessage(t.Context(), receive)
		if err != nil {
			return false
		}
		for _, m := range response.Messages {
			got = append(got, *m.MessageId+*m.Body)
			require.Equal(t, "1", m.Attributes["ApproximateReceiveCount"])
			deletion := &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: m.ReceiptHandle}
			_, err := receiver.DeleteMessage(t.Context(), deletion)
			require.NoError(t, err)
		}
		return len(got) >= len(sent)
	})
	require.ElementsMatch(t, sent, got)
	if isFIFO(*url) {
		require.Equal(t, sent, got)
	}
}

func isFIFO(name string) bool { return strings.HasSuffix(name, ".fifo") }

// sendToNewQueue returns the ID of each message, followed by its body.
func sendToNewQueue(t *testing.T, sender *sqs.Client, name string) (url *string, sent []string) {
	creation := &sqs.CreateQueueInput{QueueName: &name}
	if isFIFO(name) {
		creation.Attributes = map[string]string{"FifoQueue": "true"}
	}
	created, err := sender.CreateQueue(t.Context(), creation)
	require.NoError(t, err)

	for i := range 25 {
		message := &sqs.SendMessageInput{QueueUrl: created.QueueUrl, MessageBody: new(string(randomPayload(1000)))}
		if isFIFO(name) {
			message.MessageGroupId = new("g")
			message.MessageDeduplicationId = new(strconv.Itoa(i))
		}
		result, err := sender.SendMessage(t.Context(), message)
		require.NoError(t, err)
		sent = append(sent, *result.MessageId+*message.MessageBody)
	}
	return created.QueueUrl, sent
}

// conformance runs the suite, whose messages are too small and too young for the leader to move. So a gateway moves
// every body before it confirms the push, and sends all other requests to a broker that has not seen it.
func conformance(t *testing.T, endpoint string) {
	const secret = "a-dummy-secret-of-at-least-32-bytes"
	plain, reader := startGateway(t, endpoint)
	tenants, _ := startGateway(t, endpoint, "QUEEN_TENANCY_HEADER=true", "QUEEN_KV_TRUSTED_PROXY=1")
	tokens, _ := startGateway(t, endpoint, "JWT_ENABLED=true", "JWT_SECRET="+secret, "--public-metrics")

	suite := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-parallel=8", "waggle/conformance",
		"-urls", plain, "-tenant-urls", tenants, "-jwt-urls", tokens, "-jwt-secret", secret)
	suite.Dir = testkit.Path(t, ".")
	output, err := suite.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, output)
	}

	require.Greater(t, reader.Metric(t, downloads), 100.0)
	t.Logf("%.0f downloads", reader.Metric(t, downloads))
}

func startGateway(t *testing.T, endpoint string, settings ...string) (url string, reader *broker) {
	s := newSite(t, endpoint)
	first := s.start()
	s.run("leader", "disable", "tier")
	s.run("leader", "disable", "objects")
	first.stop()

	settings = append(settings, "RETENTION_INTERVAL=2s", "FILE_BUFFER_DIR="+t.TempDir())
	settings = append(settings, "WAGGLE_KAFKA_LISTEN=", "WAGGLE_SQS_LISTEN=")
	writer := s.start(settings...)
	reader = s.startReader(settings...)
	isPush := func(r *http.Request) bool { return r.URL.Path == "/api/v1/push" || r.URL.Path == "/api/v1/transaction" }

	var mu sync.Mutex // guards s.conn
	gateway := httptest.NewServer(&httputil.ReverseProxy{
		Transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 64},
		Rewrite: func(r *httputil.ProxyRequest) {
			target := reader
			if isPush(r.In) {
				target = writer
			}
			r.Out.URL.Scheme, r.Out.URL.Host, _ = strings.Cut(target.URL, "://")
			r.Out.URL.RawQuery = r.In.URL.RawQuery
		},
		ModifyResponse: func(response *http.Response) error {
			if isPush(response.Request) {
				mu.Lock()
				defer mu.Unlock()
				assert.NoError(t, tiered.MoveAll(t.Context(), s.conn, s.store))
			}
			return nil
		},
	})
	t.Cleanup(gateway.Close)
	return gateway.URL, reader
}
