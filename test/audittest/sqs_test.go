package audittest

import (
	"testing"

	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"

	"waggle/api/sqs/protocol"
	"waggle/api/sqs/sqstest"
)

// exemptSQS belong to the data plane, or change no state.
var exemptSQS = []string{
	"SendMessage", "SendMessageBatch", "ReceiveMessage", "DeleteMessage", "DeleteMessageBatch",
	"ChangeMessageVisibility", "ChangeMessageVisibilityBatch", "GetQueueUrl", "GetQueueAttributes", "ListQueues",
	"ListQueueTags", "ListDeadLetterSourceQueues",
}

func (f *fixture) testSQS(t *testing.T) {
	ctx, queue := t.Context(), new(f.broker.SQSURL()+"/000000000000/s")
	c := sqstest.NewClient(t, f.broker.SQSURL(), func(o *sqs.Options) {
		o.Credentials = credentials.NewStaticCredentialsProvider("test", "test", f.admin)
	})
	succeed := func(_ any, err error) {
		t.Helper()
		require.NoError(t, err)
	}
	var audited []string
	recorded := func(action, entries string) {
		t.Helper()
		f.expect(t, "sqs", entries)
		audited = append(audited, action)
	}

	for range 2 {
		succeed(c.CreateQueue(ctx, &sqs.CreateQueueInput{QueueName: new("s")}))
	}
	recorded("CreateQueue", "queue.create s/s [^;]*; group.create s/sqs [^;]*")
	succeed(c.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: queue, MessageBody: new(private)}))

	for range 2 {
		delay := map[string]string{"DelaySeconds": "900"}
		succeed(c.SetQueueAttributes(ctx, &sqs.SetQueueAttributesInput{QueueUrl: queue, Attributes: delay}))
	}
	recorded("SetQueueAttributes", "queue.configure s/s sqs.delaySeconds: 900")
	succeed(c.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: queue, MessageBody: new(private)}))

	succeed(c.TagQueue(ctx, &sqs.TagQueueInput{QueueUrl: queue, Tags: map[string]string{"team": "a"}}))
	recorded("TagQueue", `queue.configure s/s sqs.tags: {"team":"a"}`)
	succeed(c.UntagQueue(ctx, &sqs.UntagQueueInput{QueueUrl: queue, TagKeys: []string{"team"}}))
	recorded("UntagQueue", `queue.configure s/s sqs.tags: was {"team":"a"}`)
	succeed(c.PurgeQueue(ctx, &sqs.PurgeQueueInput{QueueUrl: queue}))
	recorded("PurgeQueue", "queue.purge s/s delayedMessages: 1, partitions: [12]")
	succeed(c.DeleteQueue(ctx, &sqs.DeleteQueueInput{QueueUrl: queue}))
	recorded("DeleteQueue", "queue.delete s/s [^;]*")

	requireClassified(t, protocol.Actions(), audited, exemptSQS)
}
