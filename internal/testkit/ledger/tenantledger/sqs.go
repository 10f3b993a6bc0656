package tenantledger

import (
	"context"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/sqs"

	"waggle/api/sqs/sqstest"
)

func newSQSClient(t testing.TB, endpoint, token string) *sqs.Client {
	return sqstest.NewClient(t, endpoint, func(options *sqs.Options) {
		options.Credentials = credentials.NewStaticCredentialsProvider("test", "test", token)
	})
}

// pickSQSQueue returns a random queue and its URL. SQS names no partitions.
func (w *worker) pickSQSQueue() (place, *string) {
	queue := w.tenant.pickPartition()
	queue.Partition = ""
	return queue, aws.String(*w.sqs.Options().BaseEndpoint + "/000000000000/" + queue.Queue)
}

func (w *worker) sendToSQS(ctx context.Context) error {
	queue, url := w.pickSQSQueue()
	m := w.history.newMessage(queue)

	r := w.begin("SQS send")
	_, err := w.sqs.SendMessage(ctx, &sqs.SendMessageInput{QueueUrl: url, MessageBody: aws.String(string(m.encode()))})
	if err != nil {
		return err
	}
	w.history.notePush(r, m, noOffset)
	return nil
}

// receiveFromSQS deletes the first message that it gets, and leaves the others to be received again.
func (w *worker) receiveFromSQS(ctx context.Context) error {
	queue, url := w.pickSQSQueue()

	r := w.begin("SQS receive")
	got, err := w.sqs.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{
		QueueUrl: url, MaxNumberOfMessages: 10, VisibilityTimeout: int32(lease.Seconds()),
	})
	if err != nil || len(got.Messages) == 0 {
		return err
	}
	for _, m := range got.Messages {
		w.history.noteRead(read{r, decode([]byte(*m.Body)), queue, noOffset})
	}

	_, err = w.sqs.DeleteMessage(ctx,
		&sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: got.Messages[0].ReceiptHandle})
	return err
}
