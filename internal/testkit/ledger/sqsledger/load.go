// Package sqsledger runs SQS producers and consumers against a cluster, and audits what they were told.
//
//	load := sqsledger.Start(t, clients, sqsledger.Queue{Name: "orders.fifo", Scope: "messageGroup"})
//	load.AwaitProgress(t)
//	brokers[0].Kill()
//	load.AwaitProgress(t)
//	load.Finish(t)
//
// No sent message may be lost or stored twice. None may be received while it is invisible or after its delete, and
// FIFO groups must stay in order.
package sqsledger

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/aws/aws-sdk-go-v2/service/sqs/types"
	"github.com/stretchr/testify/assert"

	"waggle/internal/testkit"
)

// Queue describes a queue that Start creates, together with a dead-letter queue.
type Queue struct {
	// Name ends in ".fifo" if Scope is set.
	Name string
	// Scope is the DeduplicationScope of a FIFO queue: "queue" or "messageGroup". It is empty for a standard queue.
	Scope string
	// Delay is the queue's DelaySeconds. In a standard queue, some messages also have a delay of their own.
	Delay time.Duration
}

// Load sends, receives, extends, releases, abandons and deletes messages. Each request goes to a random client.
type Load struct {
	// t fails on a response that no fault explains.
	t       testing.TB
	clients []*sdk.Client
	queues  []*queue

	stopProducing, stopConsuming context.CancelFunc
	producers, consumers         sync.WaitGroup
	// draining makes the consumers delete everything.
	draining atomic.Bool
}

// Start creates the queues, and starts their producers and consumers. Pass one client for each broker. The clients
// must not retry; those of sqstest.NewClient do not.
func Start(t testing.TB, clients []*sdk.Client, queues ...Queue) *Load {
	t.Helper()
	l := &Load{t: t, clients: clients}
	for _, config := range queues {
		l.queues = append(l.queues, l.createQueue(config))
	}

	var producing, consuming context.Context
	producing, l.stopProducing = context.WithCancel(t.Context())
	consuming, l.stopConsuming = context.WithCancel(t.Context())
	t.Cleanup(l.consumers.Wait)
	t.Cleanup(l.producers.Wait)

	for _, q := range l.queues {
		for producer := range 2 {
			l.producers.Go(func() { q.produce(producing, producer) })
		}
		for _, from := range []*string{q.url, q.url, q.url, q.url, q.deadURL} {
			l.consumers.Go(func() { consumer{q, from}.consume(consuming) })
		}
	}
	return l
}

// AwaitProgress waits until every queue has had new sends and deletes.
func (l *Load) AwaitProgress(t testing.TB) {
	t.Helper()
	for _, event := range []event{eventSent, eventDeleted} {
		before := make([]int, len(l.queues))
		for i, q := range l.queues {
			before[i] = q.count(event)
		}
		for i, q := range l.queues {
			q.await(t, event, before[i]+10)
		}
	}
}

// AwaitCoverage waits until the history of every queue has every kind of event.
func (l *Load) AwaitCoverage(t testing.TB) {
	t.Helper()
	for _, q := range l.queues {
		events := []event{eventRepeated, eventExtended, eventReleased, eventAbandoned, eventRedriven, eventUnanswered}
		if q.history.fifo {
			events = append(events, eventResent)
		}
		if !q.history.fifo || q.delay > 0 {
			events = append(events, eventDelayed)
		}

		for _, event := range events {
			q.await(t, event, 1)
		}
	}
}

// Finish stops the producers, drains the queues, and fails the test if a guarantee was broken.
func (l *Load) Finish(t testing.TB) {
	t.Helper()
	l.stopProducing()
	l.draining.Store(true)
	l.producers.Wait()

	for _, q := range l.queues {
		// In this order, a message that is being redriven cannot be missed.
		l.awaitEmpty(t, q.url)
		l.awaitEmpty(t, q.deadURL)
	}
	l.stopConsuming()
	l.consumers.Wait()

	for _, q := range l.queues {
		violations := q.history.audit()
		t.Logf("%s: %d violations in %d messages: %v", q.name, len(violations), len(q.history.messages), q.events)
		for _, violation := range violations[:min(len(violations), 10)] {
			t.Errorf("%s: %s: %s", q.name, violation.rule, violation.evidence)
		}
	}
}

func (q *queue) await(t testing.TB, event event, count int) {
	t.Helper()
	what := fmt.Sprintf("messages of %s are %s", q.name, event)
	testkit.Eventually(t, what, func() bool { return q.count(event) >= count })
}

// awaitEmpty waits until a queue has no messages.
func (l *Load) awaitEmpty(t testing.TB, url *string) {
	t.Helper()
	counts := []types.QueueAttributeName{
		types.QueueAttributeNameApproximateNumberOfMessages,
		types.QueueAttributeNameApproximateNumberOfMessagesNotVisible,
		types.QueueAttributeNameApproximateNumberOfMessagesDelayed,
	}
	testkit.Eventually(t, *url+" is empty", func() bool {
		testkit.BackOff(t.Context())
		in := &sdk.GetQueueAttributesInput{QueueUrl: url, AttributeNames: counts}
		out, err := l.anyClient().GetQueueAttributes(t.Context(), in)
		return err == nil && !slices.ContainsFunc(counts, func(name types.QueueAttributeName) bool {
			return out.Attributes[string(name)] != "0"
		})
	})
}

func (l *Load) anyClient() *sdk.Client { return l.clients[rand.IntN(len(l.clients))] }

// number parses a number in a response.
func (l *Load) number(text string) int {
	n, err := strconv.Atoi(text)
	assert.NoError(l.t, err)
	return n
}
