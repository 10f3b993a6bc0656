package sqsledger

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/aws/smithy-go"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// groupsPerProducer is the number of message groups of each FIFO producer.
const groupsPerProducer = 6

// queue is a queue with its dead-letter queue, and the record of their use.
type queue struct {
	load *Load
	name string
	// scope is the DeduplicationScope, and empty for a standard queue.
	scope string
	// delay is the queue's own.
	delay        time.Duration
	url, deadURL *string

	mu        sync.Mutex // guards what follows, and everything that history points to
	history   history
	byBody    map[string]*message
	responses int
	// events counts what has happened so far.
	events map[event]int
}

type event string

const (
	eventSent       event = "sent"
	eventResent     event = "sent again"
	eventDelayed    event = "received after a delay"
	eventRepeated   event = "received again"
	eventExtended   event = "extended"
	eventReleased   event = "released"
	eventAbandoned  event = "abandoned"
	eventDeleted    event = "deleted"
	eventRedriven   event = "redriven"
	eventUnanswered event = "unanswered"
)

func (l *Load) createQueue(config Queue) *queue {
	q := &queue{
		load: l, name: config.Name, scope: config.Scope, delay: config.Delay,
		history: history{fifo: config.Scope != ""}, byBody: map[string]*message{}, events: map[event]int{},
	}
	attributes := map[string]string{}
	if q.history.fifo {
		attributes["FifoQueue"] = "true"
		attributes["DeduplicationScope"] = q.scope
	}
	create := func(name string) *string {
		in := &sdk.CreateQueueInput{QueueName: &name, Attributes: attributes}
		out, err := l.anyClient().CreateQueue(l.t.Context(), in)
		require.NoError(l.t, err)
		return out.QueueUrl
	}

	q.deadURL = create("dead-" + q.name)
	attributes["DelaySeconds"] = fmt.Sprint(q.delay.Seconds())
	attributes["RedrivePolicy"] = fmt.Sprintf(
		`{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:dead-%s","maxReceiveCount":%d}`,
		q.name, maxReceives,
	)
	q.url = create(q.name)
	return q
}

func (q *queue) count(event event) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.events[event]
}

// locked runs a function that uses the record.
func (q *queue) locked(use func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	use()
}

// outcomeOf classifies the error of a request. It fails the test on a refusal that no fault explains.
func (q *queue) outcomeOf(err error) outcome {
	if err == nil {
		return succeeded
	}
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		return q.outcomeOfCode(refusal.ErrorCode(), refusal.ErrorMessage())
	}

	q.locked(func() { q.events[eventUnanswered]++ })
	return unknown
}

func (q *queue) outcomeOfCode(code, message string) outcome {
	switch code {
	case "InvalidParameterValue", "MessageNotInflight", "AWS.SimpleQueueService.MessageNotInflight":
		return refused
	case "ServiceUnavailable":
	default:
		q.load.t.Errorf("unexpected error on %s: %s: %s", q.name, code, message)
	}
	return unknown
}

// produce sends messages until ctx ends. Only FIFO sends are retried, so every body may be stored only once.
func (q *queue) produce(ctx context.Context, producer int) {
	numbers := map[string]int{}
	for ctx.Err() == nil {
		entries := make([]types.SendMessageBatchRequestEntry, 1+rand.IntN(6))
		for i := range entries {
			stream := fmt.Sprintf("%d-%d", producer, rand.IntN(groupsPerProducer))
			numbers[stream]++
			entries[i] = q.newEntry(stream, numbers[stream])
			entries[i].Id = new(strconv.Itoa(i))
		}

		for !q.send(entries) && q.scope != "" && q.load.t.Context().Err() == nil {
			testkit.BackOff(q.load.t.Context())
		}
		if q.scope != "" && rand.IntN(4) == 0 {
			q.sendAgain(entries)
		}
		testkit.Pause(20*time.Millisecond, 150*time.Millisecond)
	}
}

// newEntry records a new message. In a FIFO queue, the stream is its group.
func (q *queue) newEntry(stream string, number int) types.SendMessageBatchRequestEntry {
	m := &message{body: fmt.Sprintf("%s/%d", stream, number), delay: q.delay, sent: now()}
	if rand.IntN(20) == 0 {
		m.body += poisonSuffix
	}

	entry := types.SendMessageBatchRequestEntry{MessageBody: &m.body}
	switch {
	case q.scope == "queue":
		entry.MessageGroupId, entry.MessageDeduplicationId = &stream, &m.body
	case q.scope == "messageGroup": // all groups use the same IDs
		entry.MessageGroupId, entry.MessageDeduplicationId = &stream, new(strconv.Itoa(number))
	case rand.IntN(4) == 0:
		entry.DelaySeconds = 1 + rand.Int32N(2)
		m.delay = time.Duration(entry.DelaySeconds) * time.Second
	}
	m.group = aws.ToString(entry.MessageGroupId)

	q.locked(func() {
		q.history.messages = append(q.history.messages, m)
		q.byBody[m.body] = m
	})
	return entry
}

// sendAgain repeats a send that has succeeded. If the scope is the queue, even another group must not store it.
func (q *queue) sendAgain(entries []types.SendMessageBatchRequestEntry) {
	entries = slices.Clone(entries)
	if q.scope == "queue" {
		entries[0].MessageGroupId = new("another")
	}
	if q.send(entries) {
		q.locked(func() { q.events[eventResent]++ })
	}
}

// send makes one request, and reports whether all entries have succeeded.
func (q *queue) send(entries []types.SendMessageBatchRequestEntry) bool {
	out, err := q.sendRequest(entries)
	assert.NotEqual(q.load.t, refused, q.outcomeOf(err), "%v", err)
	if err != nil {
		return false
	}
	for _, failed := range out.Failed {
		assert.Equal(q.load.t, "ServiceUnavailable", *failed.Code, aws.ToString(failed.Message))
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	for _, sent := range out.Successful {
		m := q.byBody[*entries[q.load.number(*sent.Id)].MessageBody]
		m.ids = append(m.ids, *sent.MessageId)
		q.events[eventSent]++
	}
	return len(out.Successful) == len(entries)
}

// sendRequest uses SendMessage for a single entry.
func (q *queue) sendRequest(entries []types.SendMessageBatchRequestEntry) (*sdk.SendMessageBatchOutput, error) {
	client := q.load.anyClient()
	if len(entries) > 1 {
		input := &sdk.SendMessageBatchInput{QueueUrl: q.url, Entries: entries}
		return client.SendMessageBatch(q.load.t.Context(), input)
	}

	entry := entries[0]
	out, err := client.SendMessage(q.load.t.Context(), &sdk.SendMessageInput{
		QueueUrl: q.url, MessageBody: entry.MessageBody, DelaySeconds: entry.DelaySeconds,
		MessageGroupId: entry.MessageGroupId, MessageDeduplicationId: entry.MessageDeduplicationId,
	})
	if err != nil {
		return nil, err
	}
	sent := types.SendMessageBatchResultEntry{Id: entry.Id, MessageId: out.MessageId}
	return &sdk.SendMessageBatchOutput{Successful: []types.SendMessageBatchResultEntry{sent}}, nil
}
