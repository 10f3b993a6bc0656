package explorer

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sqs"
	sqstypes "github.com/aws/aws-sdk-go-v2/service/sqs/types"
)

// sqsURL needs no real host, because brokers read only the name.
func sqsURL(queue string) *string { return aws.String("http://127.0.0.1/000000000000/" + queue) }

func isFIFO(queue string) bool { return strings.HasSuffix(queue, ".fifo") }

func (t *turn) sendSQS(delaySeconds int32) error {
	if isFIFO(t.queue) && delaySeconds > 0 {
		return errNothingToDo // such a queue has one delay for all messages
	}

	input := &sqs.SendMessageInput{QueueUrl: sqsURL(t.queue), DelaySeconds: delaySeconds}
	if isFIFO(t.queue) {
		input.MessageGroupId = aws.String(theKey)
	}
	j := t.newJob(aws.ToString(input.MessageGroupId))
	j.late = delaySeconds > 0
	if isFIFO(t.queue) {
		input.MessageDeduplicationId = aws.String(j.transactionID())
	}

	input.MessageBody = aws.String(string(j.payload()))
	input.MessageAttributes = map[string]sqstypes.MessageAttributeValue{
		"waggle-topic": {DataType: aws.String("String"), StringValue: aws.String(j.topic())},
	}
	_, err := t.access.sqs[t.broker].SendMessage(t.ctx, input)
	return err
}

// receiveSQS handles one batch.
func receiveSQS(ctx context.Context, q *sequence) error {
	c, asked := q.access.sqs[q.access.anyBroker()], q.site.now()
	polling, cancel := context.WithTimeout(ctx, pollTime+stepTimeout)
	defer cancel()
	received, err := c.ReceiveMessage(polling, &sqs.ReceiveMessageInput{
		QueueUrl: sqsURL(q.queue), MaxNumberOfMessages: 3, WaitTimeSeconds: int32(pollTime.Seconds()),
	})
	if err != nil {
		return err
	}

	for _, message := range received.Messages {
		j, r := q.receive(bodyOf(message), run{messageID: *message.MessageId, asked: asked})
		err := q.actSQS(ctx, message, r.verdict)
		q.note("%s: the response to its handler: %v", j.marker, err)
		if err != nil || !r.verdict.completes() {
			return err // a FIFO group must stay in order
		}
		if isFIFO(q.queue) { // a standard queue also accepts the delete of an outdated handle
			q.noteSettled(r)
		}
	}
	return nil
}

// bodyOf reverses the JSON form in which SQS consumers get a binary payload.
func bodyOf(message sqstypes.Message) []byte {
	body := []byte(aws.ToString(message.Body))
	var binary struct{ Base64 []byte }
	if json.Unmarshal(body, &binary) == nil && binary.Base64 != nil {
		return binary.Base64
	}
	return body
}

// actSQS carries out a verdict.
func (q *sequence) actSQS(ctx context.Context, message sqstypes.Message, v verdict) error {
	ctx, cancel := context.WithTimeout(ctx, 2*stepTimeout)
	defer cancel()
	c := q.access.sqs[q.access.anyBroker()]
	hide := func(duration time.Duration) error {
		_, err := c.ChangeMessageVisibility(ctx, &sqs.ChangeMessageVisibilityInput{
			QueueUrl: sqsURL(q.queue), ReceiptHandle: message.ReceiptHandle,
			VisibilityTimeout: int32(duration.Seconds()),
		})
		return err
	}

	switch v {
	case crash:
		return nil
	case fail, reject:
		return hide(0)
	case snooze:
		return hide(snoozeTime)
	case extend:
		_ = hide(2 * leaseTime) // after a failure, the delete comes too late
		wait(ctx, leaseTime+leaseTime/4)
	case hang:
		wait(ctx, leaseTime+leaseTime/4)
	}
	input := &sqs.DeleteMessageInput{QueueUrl: sqsURL(q.queue), ReceiptHandle: message.ReceiptHandle}
	_, err := c.DeleteMessage(ctx, input)
	return err
}

func purgeSQS(t *turn) error {
	_, err := t.access.sqs[t.broker].PurgeQueue(t.ctx, &sqs.PurgeQueueInput{QueueUrl: sqsURL(t.queue)})
	return err
}

// redriveQueue is the dead-letter queue of an SQS consumer.
func (q *sequence) redriveQueue() string { return strings.Replace(q.queue, q.name, q.name+"-dead", 1) }

func setRedrivePolicy(t *turn) error {
	c := t.access.sqs[t.broker]
	target := &sqs.CreateQueueInput{QueueName: aws.String(t.redriveQueue())}
	if isFIFO(t.queue) {
		target.Attributes = map[string]string{"FifoQueue": "true"}
	}
	if _, err := c.CreateQueue(t.ctx, target); err != nil {
		return err
	}

	const policy = `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:%s","maxReceiveCount":1}`
	_, err := c.SetQueueAttributes(t.ctx, &sqs.SetQueueAttributesInput{
		QueueUrl:   sqsURL(t.queue),
		Attributes: map[string]string{"RedrivePolicy": fmt.Sprintf(policy, t.redriveQueue())},
	})
	return err
}
