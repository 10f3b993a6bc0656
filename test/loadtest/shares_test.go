package loadtest_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/auth"
	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/api/sqs"
	"waggle/api/sqs/action"
	"waggle/api/sqs/protocol"
	"waggle/api/sqs/sqstest"
	"waggle/broker"
	"waggle/internal/domain/keyset"
	"waggle/internal/lib/fairshare"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/keytest"
)

var mailer = fairshare.Caller{Tenant: uuid.New(), Credential: "mailer"}

// awaitNoShare waits until that many requests have entered the gate and left it. All must be mailer's.
func awaitNoShare(t *testing.T, gate *fairshare.Gate, entered int) {
	testkit.Eventually(t, "no request holds a share", func() bool {
		stats := gate.Stats()
		return stats.Entered == entered && stats.Open == 0
	})
	gate.IsQuiet(mailer)
	require.Equal(t, 1, gate.Stats().Callers)
}

// inBackground runs work that ends with the test's context.
func inBackground(t *testing.T, work func()) {
	var running sync.WaitGroup
	running.Go(work)
	t.Cleanup(running.Wait)
}

func TestWaitingPopsHoldNoShare(t *testing.T) {
	t.Parallel()
	plane, gate := featuretest.New(t), fairshare.NewGate()
	for i, request := range []broker.PopRequest{
		{Queue: "partition"},
		{Queue: "key", Delivery: broker.PerKey},
		{Queue: "missing", Pinned: true, Partition: "p"},
		{Discovery: true, Namespace: new("none")},
	} {
		request.Wait, request.Timeout = true, time.Hour
		ticket, err := gate.Enter(t.Context(), mailer, fairshare.Kind{})
		require.NoError(t, err)
		inBackground(t, func() { _, _ = plane.Env.Broker.Pop(fairshare.With(t.Context(), ticket), request) })
		awaitNoShare(t, gate, i+1)
	}
}

func TestSQSRequestsPassTheGate(t *testing.T) {
	t.Parallel()
	gate := fairshare.NewGate()
	b := sqstest.New(t, 1, func(c *sqs.Config) {
		c.Gate = gate
		c.Authenticate = func(*http.Request, []byte) (action.Caller, *protocol.Error) {
			return action.Caller{Tenant: mailer.Tenant, Subject: mailer.Credential, Roles: auth.RoleAdmin}, nil
		}
	}).Brokers[0]

	queue, err := b.Client.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: aws.String("q")})
	require.NoError(t, err)
	_, err = b.Client.ChangeMessageVisibility(t.Context(), &sdk.ChangeMessageVisibilityInput{
		QueueUrl: queue.QueueUrl, ReceiptHandle: aws.String("unknown"), VisibilityTimeout: 30,
	})
	require.ErrorContains(t, err, "ReceiptHandle")
	require.Equal(t, 1, gate.Stats().Entered, "an extension takes no turn")

	receive := &sdk.ReceiveMessageInput{QueueUrl: queue.QueueUrl, WaitTimeSeconds: 20}
	inBackground(t, func() { _, _ = b.Client.ReceiveMessage(t.Context(), receive) })
	awaitNoShare(t, gate, 2)
	require.Equal(t, 1, b.Env.Broker.Parked())
}

func TestKafkaRequestsPassTheGate(t *testing.T) {
	t.Parallel()
	gate, keys := fairshare.NewGate(), keytest.New()
	b := kafkatest.New(t, 1, func(c *kafka.Config) {
		c.Gate, c.Verifier = gate, auth.NewForKeys(keys.Set, nil)
	}).Brokers[0]
	key := keyset.Key{Name: mailer.Credential, Tenant: uuid.UUID(mailer.Tenant).String(), Role: "admin"}
	conn := dialKafka(t, b.Address, keys.Create(t, key))
	createTopic(t, conn, "idle")

	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version, fetch.MinBytes, fetch.MaxWaitMillis = 12, 1, 600_000
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "idle", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	conn.Send(fetch)
	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Version = 7
	conn.Send(commit)
	conn.Send(kmsg.NewPtrHeartbeatRequest())
	conn.Send(kmsg.NewPtrMetadataRequest())
	awaitNoShare(t, gate, 3)

	push(t, b.Env.Broker, broker.PopRequest{Tenant: mailer.Tenant, Queue: "idle"}, "0", "1")
	fetched := conn.Receive(fetch).(*kmsg.FetchResponse)
	require.NotEmpty(t, fetched.Topics[0].Partitions[0].RecordBatches, "the fetch was still waiting")
}
