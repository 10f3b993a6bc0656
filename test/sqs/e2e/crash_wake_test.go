package e2e_test

import (
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/api/sqs/sqstest"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
)

// crashLongestWait is the longest wait of a receive, in seconds.
const crashLongestWait = 20

func TestALongPollEndsAtADeadlineSetOnAnotherBroker(t *testing.T) {
	t.Parallel()
	for _, mesh := range []string{"on", "off"} {
		t.Run("mesh "+mesh, func(t *testing.T) {
			t.Parallel()
			brokers := testkit.StartSQSCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 2, "WAGGLE_MESH="+mesh)
			if mesh == "on" {
				brokers.AwaitMesh(t)
			}

			t.Run("a change to zero", func(t *testing.T) { crashWakeByChange(t, brokers, "zero", 0) })
			t.Run("a shortened timeout", func(t *testing.T) { crashWakeByChange(t, brokers, "shortened", 1) })
			t.Run("the first of a FIFO batch", func(t *testing.T) { crashWakeInGroup(t, brokers) })
			t.Run("the timeout of a receive", func(t *testing.T) { crashWakeByExpiry(t, brokers) })
		})
	}
}

// crashWakeByChange changes the visibility on the first broker while a long poll waits on the second.
func crashWakeByChange(t *testing.T, brokers testkit.Cluster, name string, seconds int32) {
	client := sqstest.NewClient(t, brokers[0].SQSURL())
	queue, err := client.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: &name})
	require.NoError(t, err)
	_, err = client.SendMessage(t.Context(), &sdk.SendMessageInput{QueueUrl: queue.QueueUrl, MessageBody: &name})
	require.NoError(t, err)
	first := crashStartPoll(t, brokers[0], queue.QueueUrl, 3600)()

	awaitSecond := crashStartPoll(t, brokers[1], queue.QueueUrl, 3600)
	brokers[1].AwaitParked(t, 1)
	changed := time.Now()
	_, err = client.ChangeMessageVisibility(t.Context(), &sdk.ChangeMessageVisibilityInput{
		QueueUrl: queue.QueueUrl, ReceiptHandle: first.ReceiptHandle, VisibilityTimeout: seconds,
	})
	require.NoError(t, err)

	second := awaitSecond()
	require.GreaterOrEqual(t, time.Since(changed), time.Duration(seconds)*time.Second)
	require.Equal(t, *first.MessageId, *second.MessageId)
	require.Equal(t, "2", second.Attributes["ApproximateReceiveCount"])
}

// crashWakeInGroup releases the first of two messages of a group while a long poll waits on the second broker.
func crashWakeInGroup(t *testing.T, brokers testkit.Cluster) {
	client := sqstest.NewClient(t, brokers[0].SQSURL())
	attributes := map[string]string{"FifoQueue": "true", "ContentBasedDeduplication": "true"}
	create := &sdk.CreateQueueInput{QueueName: new("group.fifo"), Attributes: attributes}
	queue, err := client.CreateQueue(t.Context(), create)
	require.NoError(t, err)
	for _, body := range []string{"1", "2"} {
		input := &sdk.SendMessageInput{QueueUrl: queue.QueueUrl, MessageBody: &body, MessageGroupId: new("g")}
		_, err = client.SendMessage(t.Context(), input)
		require.NoError(t, err)
	}
	batch, err := client.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{
		QueueUrl: queue.QueueUrl, MaxNumberOfMessages: 2, VisibilityTimeout: 3600,
	})
	require.NoError(t, err)
	require.Len(t, batch.Messages, 2)

	await := crashStartPoll(t, brokers[1], queue.QueueUrl, 3600)
	brokers[1].AwaitParked(t, 1)
	_, err = client.ChangeMessageVisibility(t.Context(), &sdk.ChangeMessageVisibilityInput{
		QueueUrl: queue.QueueUrl, ReceiptHandle: batch.Messages[0].ReceiptHandle, VisibilityTimeout: 0,
	})
	require.NoError(t, err)
	require.Equal(t, "1", *await().Body)
}

// crashWakeByExpiry sends one message while a long poll waits on each broker. One poll gets it at once, and the other
// when that delivery expires.
func crashWakeByExpiry(t *testing.T, brokers testkit.Cluster) {
	client := sqstest.NewClient(t, brokers[0].SQSURL())
	queue, err := client.CreateQueue(t.Context(), &sdk.CreateQueueInput{QueueName: new("expiry")})
	require.NoError(t, err)

	var polls []func() types.Message
	for _, broker := range brokers {
		polls = append(polls, crashStartPoll(t, broker, queue.QueueUrl, 2))
		broker.AwaitParked(t, 1)
	}
	began := time.Now()
	sent, err := client.SendMessage(t.Context(), &sdk.SendMessageInput{QueueUrl: queue.QueueUrl, MessageBody: new("m")})
	require.NoError(t, err)

	var counts []string
	for _, await := range polls {
		message := await()
		require.Equal(t, *sent.MessageId, *message.MessageId)
		counts = append(counts, message.Attributes["ApproximateReceiveCount"])
	}
	require.ElementsMatch(t, []string{"1", "2"}, counts)
	require.GreaterOrEqual(t, time.Since(began), 2*time.Second)
}

// crashStartPoll starts a long poll, and returns a function that waits for its message.
func crashStartPoll(t *testing.T, broker *testkit.Member, url *string, visibility int32) func() types.Message {
	client := sqstest.NewClient(t, broker.SQSURL())
	var out *sdk.ReceiveMessageOutput
	var took time.Duration
	var poll errgroup.Group
	poll.Go(func() (err error) {
		began := time.Now()
		out, err = client.ReceiveMessage(t.Context(), &sdk.ReceiveMessageInput{
			QueueUrl: url, WaitTimeSeconds: crashLongestWait, VisibilityTimeout: visibility,
			MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
		})
		took = time.Since(began)
		return err
	})

	return func() types.Message {
		require.NoError(t, poll.Wait())
		// A poll claims once more when its wait ends, so the message alone would prove nothing.
		require.Less(t, took, crashLongestWait*time.Second, "the poll was ended by its own wait")
		require.Len(t, out.Messages, 1)
		return out.Messages[0]
	}
}
