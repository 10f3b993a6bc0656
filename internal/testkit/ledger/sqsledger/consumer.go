package sqsledger

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/assert"

	"waggle/internal/testkit"
)

// poisonSuffix ends the bodies that consumers keep releasing, so that they are redriven.
const poisonSuffix = "!"

// consumer receives from a queue or from its dead-letter queue.
type consumer struct {
	*queue
	from *string
}

// receipt is a message that a consumer holds.
type receipt struct {
	delivery *delivery
	handle   *string
	poisoned bool
}

// consume receives until ctx ends. It finishes the batch that it holds.
func (c consumer) consume(ctx context.Context) {
	for ctx.Err() == nil {
		receipts := c.receive()
		switch {
		case len(receipts) == 0:
			testkit.Pause(20*time.Millisecond, 100*time.Millisecond)
		case c.load.draining.Load() || c.from == c.deadURL:
			c.delete(receipts)
		default:
			c.handle(receipts)
		}
	}
}

// receive makes one request. Most are short polls, whose spans give the audit the tightest bounds.
func (c consumer) receive() []receipt {
	in := &sdk.ReceiveMessageInput{
		QueueUrl: c.from, MaxNumberOfMessages: 1 + rand.Int32N(10), VisibilityTimeout: 1,
		MessageSystemAttributeNames: []types.MessageSystemAttributeName{types.MessageSystemAttributeNameAll},
	}
	timeout := testkit.Timeout
	switch rand.IntN(20) {
	case 0, 1, 2, 3:
		in.WaitTimeSeconds = 1
	case 4: // the client disconnects at about the time of the claim
		timeout = rand.N(30 * time.Millisecond)
	}
	ctx, cancel := context.WithTimeout(c.load.t.Context(), timeout)
	defer cancel()

	began := now()
	out, err := c.load.anyClient().ReceiveMessage(ctx, in)
	span := span{began, now()}

	assert.NotEqual(c.load.t, refused, c.outcomeOf(err), "%v", err)
	if err != nil {
		return nil
	}
	return c.record(out.Messages, span, time.Duration(in.VisibilityTimeout)*time.Second)
}

func (c consumer) record(messages []types.Message, span span, visibility time.Duration) []receipt {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.responses++

	var receipts []receipt
	for position, received := range messages {
		m := c.byBody[*received.Body]
		if !assert.NotNil(c.load.t, m, "%q was never sent to %s", *received.Body, c.name) {
			continue
		}

		firstReceived := c.load.number(received.Attributes["ApproximateFirstReceiveTimestamp"])
		d := &delivery{
			span: span, response: c.responses, position: position, visibility: visibility,
			id: *received.MessageId, group: received.Attributes["MessageGroupId"],
			count:         c.load.number(received.Attributes["ApproximateReceiveCount"]),
			firstReceived: time.Duration(firstReceived) * time.Millisecond,
		}
		receipts = append(receipts, receipt{d, received.ReceiptHandle, strings.HasSuffix(m.body, poisonSuffix)})

		if c.from == c.deadURL {
			m.deadDeliveries = append(m.deadDeliveries, d)
			c.events[eventRedriven]++
			continue
		}
		m.deliveries = append(m.deliveries, d)
		if d.count > 1 {
			c.events[eventRepeated]++
		} else if m.delay > 0 {
			c.events[eventDelayed]++
		}
	}
	return receipts
}

// handle extends some messages, and then deletes, releases or abandons each, in random order.
func (c consumer) handle(receipts []receipt) {
	rand.Shuffle(len(receipts), func(i, j int) { receipts[i], receipts[j] = receipts[j], receipts[i] })
	if rand.IntN(3) == 0 {
		c.changeVisibility(receipts[rand.IntN(len(receipts)):], 2, eventExtended)
	}
	if rand.IntN(60) == 0 { // its receipt handles are about to expire, or have
		testkit.Pause(900*time.Millisecond, 1300*time.Millisecond)
	}

	var released, deleted []receipt
	for _, receipt := range receipts {
		switch choice := rand.IntN(100); {
		case choice < 4:
			c.locked(func() { c.events[eventAbandoned]++ })
		case choice < 12 || receipt.poisoned:
			released = append(released, receipt)
		default:
			deleted = append(deleted, receipt)
		}
	}

	// Releasing first offers a FIFO group to other consumers while this one still holds a part of it.
	c.changeVisibility(released, 0, eventReleased)
	for batch := range slices.Chunk(deleted, 1+rand.IntN(10)) {
		c.delete(batch)
	}
}

// changeVisibility makes one request, unless there are no receipts.
func (c consumer) changeVisibility(receipts []receipt, seconds int32, event event) {
	if len(receipts) == 0 {
		return
	}

	began := now()
	outcomes := c.changeRequest(receipts, seconds)
	span := span{began, now()}

	c.mu.Lock()
	defer c.mu.Unlock()
	for i, outcome := range outcomes {
		d := receipts[i].delivery
		d.changes = append(d.changes, call{span, outcome, time.Duration(seconds) * time.Second})
		if outcome == succeeded {
			c.events[event]++
		}
	}
}

// delete retries until every receipt has a definite outcome.
func (c consumer) delete(receipts []receipt) {
	for c.load.t.Context().Err() == nil {
		began := now()
		outcomes := c.deleteRequest(receipts)
		receipts = c.recordDeletes(receipts, outcomes, span{began, now()})
		if len(receipts) == 0 {
			return
		}
		testkit.BackOff(c.load.t.Context())
	}
}

func (c consumer) recordDeletes(receipts []receipt, outcomes []outcome, span span,
) (undecided []receipt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, outcome := range outcomes {
		d := receipts[i].delivery
		d.deletes = append(d.deletes, call{span: span, outcome: outcome})
		if outcome == unknown {
			undecided = append(undecided, receipts[i])
		}
		if outcome == succeeded && c.from == c.url {
			c.events[eventDeleted]++
		}
	}
	return undecided
}

func (c consumer) changeRequest(receipts []receipt, seconds int32) []outcome {
	if len(receipts) == 1 {
		_, err := c.load.anyClient().ChangeMessageVisibility(c.load.t.Context(), &sdk.ChangeMessageVisibilityInput{
			QueueUrl: c.from, ReceiptHandle: receipts[0].handle, VisibilityTimeout: seconds,
		})
		return c.outcomes(1, nil, err)
	}

	in := &sdk.ChangeMessageVisibilityBatchInput{QueueUrl: c.from}
	for i, receipt := range receipts {
		in.Entries = append(in.Entries, types.ChangeMessageVisibilityBatchRequestEntry{
			Id: new(strconv.Itoa(i)), ReceiptHandle: receipt.handle, VisibilityTimeout: seconds,
		})
	}
	out, err := c.load.anyClient().ChangeMessageVisibilityBatch(c.load.t.Context(), in)
	if err != nil {
		return c.outcomes(len(receipts), nil, err)
	}
	return c.outcomes(len(receipts), out.Failed, nil)
}

func (c consumer) deleteRequest(receipts []receipt) []outcome {
	if len(receipts) == 1 {
		in := &sdk.DeleteMessageInput{QueueUrl: c.from, ReceiptHandle: receipts[0].handle}
		_, err := c.load.anyClient().DeleteMessage(c.load.t.Context(), in)
		return c.outcomes(1, nil, err)
	}

	in := &sdk.DeleteMessageBatchInput{QueueUrl: c.from}
	for i, receipt := range receipts {
		entry := types.DeleteMessageBatchRequestEntry{Id: new(strconv.Itoa(i)), ReceiptHandle: receipt.handle}
		in.Entries = append(in.Entries, entry)
	}
	out, err := c.load.anyClient().DeleteMessageBatch(c.load.t.Context(), in)
	if err != nil {
		return c.outcomes(len(receipts), nil, err)
	}
	return c.outcomes(len(receipts), out.Failed, nil)
}

// outcomes returns the outcome of each entry of a request.
func (c consumer) outcomes(entries int, failed []types.BatchResultErrorEntry, err error) []outcome {
	outcomes := slices.Repeat([]outcome{c.outcomeOf(err)}, entries)
	for _, entry := range failed {
		outcomes[c.load.number(*entry.Id)] = c.outcomeOfCode(*entry.Code, aws.ToString(entry.Message))
	}
	return outcomes
}
