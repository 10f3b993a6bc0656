package standbytest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// sqs returns an action on a queue, in the JSON encoding. fields is empty or begins with a comma.
func sqs(action, queue, fields string) request {
	body := fmt.Sprintf(`{"QueueName":%q,"QueueUrl":"/000000000000/%s"%s}`, queue, queue, fields)
	return func(t *testing.T, m *testkit.Member) string {
		response := testkit.Call(t, "POST", m.SQSURL(), body,
			"Content-Type", "application/x-amz-json-1.0", "X-Amz-Target", "AmazonSQS."+action)
		return fmt.Sprintf("%d %s", response.Status, response.Body)
	}
}

// receive returns the ReceiptHandle field for the next message of the queue.
func (c *cluster) receive(t *testing.T, queue string) string {
	t.Helper()
	response := sqs("ReceiveMessage", queue, `,"WaitTimeSeconds":20,"VisibilityTimeout":600`)(t, c.first)

	var received struct {
		Messages []struct{ ReceiptHandle string }
	}
	require.NoError(t, json.Unmarshal([]byte(strings.TrimPrefix(response, "200 ")), &received))
	require.Len(t, received.Messages, 1)
	return fmt.Sprintf(`,"ReceiptHandle":%q`, received.Messages[0].ReceiptHandle)
}

func (c *cluster) testSQS(t *testing.T) {
	const ok = "200 "
	const queue = "standard"
	c.repeat(t, "CreateQueue", sqs("CreateQueue", queue, ""), ok, ok)
	c.repeat(t, "SetQueueAttributes", sqs("SetQueueAttributes", queue, `,"Attributes":{"DelaySeconds":"0"}`), ok, ok)
	c.repeat(t, "TagQueue", sqs("TagQueue", queue, `,"Tags":{"a":"b"}`), ok, ok)
	c.repeat(t, "UntagQueue", sqs("UntagQueue", queue, `,"TagKeys":["a"]`), ok, ok)

	send := sqs("SendMessage", queue, `,"MessageBody":"a"`)
	for range 3 {
		require.Contains(t, send(t, c.first), ok)
	}
	c.repeat(t, "DeleteMessage", sqs("DeleteMessage", queue, c.receive(t, queue)), ok, ok)
	entries := `,"Entries":[{"Id":"a"` + c.receive(t, queue) + `}]`
	c.repeat(t, "DeleteMessageBatch", sqs("DeleteMessageBatch", queue, entries), `{"Id":"a"}`, `{"Id":"a"}`)

	handle := c.receive(t, queue)
	c.prepare(t, "DELETE /api/v1/consumer-groups/sqs/queues/"+queue, "")
	c.repeat(t, "DeleteMessage of a deleted group", sqs("DeleteMessage", queue, handle), ok, ok)

	c.repeat(t, "PurgeQueue", sqs("PurgeQueue", queue, ""), ok, ok)
	c.repeat(t, "DeleteQueue", sqs("DeleteQueue", queue, ""), ok, "QueueDoesNotExist")

	for _, scope := range []string{"queue", "messageGroup"} {
		fifo := scope + ".fifo"
		attributes := fmt.Sprintf(`,"Attributes":{"FifoQueue":"true","DeduplicationScope":%q}`, scope)
		require.Contains(t, sqs("CreateQueue", fifo, attributes)(t, c.first), ok)

		const message = `,"MessageBody":"a","MessageGroupId":"g","MessageDeduplicationId":"d"`
		c.repeat(t, "SendMessage with the scope "+scope, sqs("SendMessage", fifo, message), ok, ok)
		c.repeat(t, "DeleteMessage with the scope "+scope, sqs("DeleteMessage", fifo, c.receive(t, fifo)), ok, ok)
	}

	// The first attempt learns of the original from its digest, because that is in another partition.
	t.Run("SendMessage whose wait is cancelled", func(t *testing.T) {
		const message = `,"MessageBody":"a","MessageGroupId":"other","MessageDeduplicationId":%q`
		createPartition := sqs("SendMessage", "queue.fifo", fmt.Sprintf(message, "e"))
		require.Contains(t, createPartition(t, c.second), ok)

		duplicate := sqs("SendMessage", "queue.fifo", fmt.Sprintf(message, "d"))
		require.Contains(t, c.whileCutOff(t, duplicate, c.cancelRollbackWait), ok)
	})
}
