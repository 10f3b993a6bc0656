package growthtest_test

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/sqs/sqstest"
	"waggle/client"
	"waggle/internal/testkit"
)

const (
	// Long polls and metric writes are more frequent than by default, so that each measurement includes both.
	idleWaitSeconds = 7
	idleFlush       = "METRICS_FLUSH_MS=3s"
	idleWindow      = 8 * time.Second
)

// metricVersions changes with every write to a row of a queue's or a group's metrics or workers.
const metricVersions = `select coalesce(sum(xmin::text::bigint), 0)::bigint from (
	select xmin from waggle.queue_metric where minutes > 0 union all select xmin from waggle.group_metric
	union all select xmin from waggle.group_worker union all select xmin from waggle.idle_period) versions`

func TestIdleQueues(t *testing.T) {
	costs := map[string][]cost{}
	for _, queues := range []int{500, 5000} {
		t.Run(fmt.Sprint(queues), func(t *testing.T) {
			w := startWaiters(t, queues)
			measure := func(name string, work func()) { costs[name] = append(costs[name], w.measure(t, work)) }

			costs["waiting"] = append(costs["waiting"], w.measureSteady(t))

			w.popEmpty(t, 1)
			measure("100 empty pops", func() { w.popEmpty(t, 100) })

			w.holdSnapshot(t)
			measure("five busy queues under a snapshot", func() {
				began := time.Now()
				for round := range 20 {
					w.send(t, 0, 5)
					testkit.AwaitTime(began.Add(time.Duration(round) * 200 * time.Millisecond))
				}
			})
		})
	}

	for name, measured := range costs {
		t.Run(name, func(t *testing.T) {
			require.Len(t, measured, 2)
			requireWithin(t, 2, measured[0], measured[1])
		})
	}
}

func TestAnEmptyPopBesideBusyQueues(t *testing.T) {
	w := &waiters{site: newSite(t, emptyScale)}
	w.start(t, 1)
	w.popEmpty(t, 1)

	// Their time keeps these appends new for the whole test.
	besideAppends := func(count int) cost {
		w.exec(t, `insert into waggle.segment (partition_id, base_offset, created_at, count, format, ids)
			select 1000 + n, $1::int, now() + interval '1 hour', 1, 1, '' from generate_series(1, $1::int) n`, count)
		return w.measure(t, func() { w.popEmpty(t, 100) })
	}
	requireWithin(t, 2, besideAppends(500), besideAppends(4500))
}

// waiters has a consumer for each queue. A fifth each use partition, key and message delivery, SQS and Kafka.
type waiters struct {
	*site
	running  sync.WaitGroup
	sent     int64
	received atomic.Int64
}

func idleQueue(n int) string { return fmt.Sprintf("idle-%d", n) }

// startWaiters returns once each queue has delivered a message.
func startWaiters(t *testing.T, queues int) *waiters {
	w := &waiters{site: newSite(t, emptyScale)}
	w.exec(t, `insert into waggle.queue (tenant, name, options, write_format, read_floor)
		select tenant, 'idle-' || n, '{"keyPartitions": 1}', write_format, read_floor
		from waggle.queue, generate_series(0, $1::int - 1) n where name = 'model'`, queues)
	w.start(t, 1, idleFlush)
	t.Cleanup(w.running.Wait)

	ctx := t.Context()
	receiver := sqstest.NewClient(t, w.brokers.SQSURLs()[0])
	const step = 250
	for first := 0; first < queues; first += step {
		var topics []string
		for n := first; n < first+step; n += 5 {
			for i, mode := range []client.DeliveryMode{client.PerPartition, client.PerKey, client.PerMessage} {
				w.running.Go(func() { w.pop(ctx, idleQueue(n+i), mode) })
			}
			w.running.Go(func() { w.receive(ctx, receiver, idleQueue(n+3)) })
			topics = append(topics, idleQueue(n+4))
		}
		w.startFetching(t, topics)
		w.send(t, first, step)
	}
	return w
}

// send pushes a message to each of some queues, and waits until all have arrived.
func (w *waiters) send(t *testing.T, first, count int) {
	items := make([]client.Item, count)
	for i := range items {
		items[i] = client.Item{Queue: idleQueue(first + i), Partition: "0", Payload: json.RawMessage("1")}
	}
	_, err := w.clients[0].Push(t.Context(), items)
	require.NoError(t, err)

	w.sent += int64(count)
	testkit.Eventually(t, "the messages arrive", func() bool { return w.received.Load() >= w.sent })
}

func (w *waiters) pop(ctx context.Context, queue string, mode client.DeliveryMode) {
	c := w.clients[0]
	for ctx.Err() == nil {
		popped, err := c.Pop(ctx, client.PopRequest{
			Queue: queue, Group: "workers", Delivery: mode, Mode: "all", Batch: 1,
			Wait: true, Timeout: idleWaitSeconds * time.Second,
		})
		if err != nil {
			testkit.BackOff(ctx)
			continue
		}
		if popped != nil {
			if _, err := c.Ack(ctx, "workers", popped.Messages[0].Ack()); err == nil {
				w.received.Add(1)
			}
		}
		if mode == client.PerKey {
			_, _ = c.AnnounceFilter(ctx, "workers", queue, client.GroupFilter{}) // as a worker in a filtered group does
		}
	}
}

func (w *waiters) receive(ctx context.Context, c *sqs.Client, queue string) {
	url := new("http://localhost/000000000000/" + queue)
	for ctx.Err() == nil {
		got, err := c.ReceiveMessage(ctx, &sqs.ReceiveMessageInput{QueueUrl: url, WaitTimeSeconds: idleWaitSeconds})
		if err != nil {
			testkit.BackOff(ctx)
			continue
		}
		for _, message := range got.Messages {
			_, err := c.DeleteMessage(ctx, &sqs.DeleteMessageInput{QueueUrl: url, ReceiptHandle: message.ReceiptHandle})
			if err == nil {
				w.received.Add(1)
			}
		}
	}
}

// startFetching reads the topics without a group, whose heartbeats would be requests of their own.
func (w *waiters) startFetching(t *testing.T, topics []string) {
	c, err := kgo.NewClient(kgo.SeedBrokers(w.brokers.KafkaAddresses()...), kgo.ConsumeTopics(topics...),
		kgo.FetchMaxWait(time.Second/2))
	require.NoError(t, err)
	w.running.Go(func() {
		defer c.Close()
		for t.Context().Err() == nil {
			w.received.Add(int64(c.PollFetches(t.Context()).NumRecords()))
		}
	})
}

func (w *waiters) popEmpty(t *testing.T, times int) {
	for range times {
		popped, err := w.clients[0].Pop(t.Context(), client.PopRequest{
			Queue: "old-jobs", Group: "workers", Delivery: client.PerKey,
		})
		require.NoError(t, err)
		require.Nil(t, popped)
	}
}

func (w *waiters) versions(t *testing.T) (sum int64) {
	require.NoError(t, w.conn.QueryRow(t.Context(), metricVersions).Scan(&sum))
	return sum
}

// measureSteady returns the cost of the first window in which no metric row is written.
func (w *waiters) measureSteady(t *testing.T) (measured cost) {
	for range 8 {
		before := w.versions(t)
		measured = w.measure(t, func() { testkit.AwaitTime(time.Now().Add(idleWindow)) })
		if w.versions(t) == before {
			return measured
		}
	}
	t.Errorf("metric rows are still written:\n%s", measured)
	return measured
}
