package group_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/broker"
)

// consumer is a franz-go member that commits what it polls.
type consumer struct {
	client *kgo.Client
	stop   func()

	mu    sync.Mutex // guards owned and seen
	owned map[int32]bool
	seen  []string
}

func (f *fixture) consume(balancer kgo.GroupBalancer) *consumer {
	c := &consumer{owned: map[int32]bool{}}
	own := func(owns bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			c.mu.Lock()
			defer c.mu.Unlock()
			for _, partition := range partitions[topic] {
				c.owned[partition] = owns
			}
		}
	}
	c.client = f.Client(f.t, kgo.ConsumerGroup(groupID), kgo.ConsumeTopics(topic), kgo.Balancers(balancer),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.HeartbeatInterval(100*time.Millisecond),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }),
		kgo.OnPartitionsAssigned(own(true)), kgo.OnPartitionsRevoked(own(false)), kgo.OnPartitionsLost(own(false)))

	ctx, cancel := context.WithCancel(f.t.Context())
	var polling sync.WaitGroup
	polling.Go(func() {
		for ctx.Err() == nil {
			c.poll(ctx)
		}
	})
	c.stop = sync.OnceFunc(func() {
		cancel()
		polling.Wait()
		c.client.Close()
	})
	f.t.Cleanup(c.stop)
	return c
}

// poll counts records once they are committed.
func (c *consumer) poll(ctx context.Context) {
	defer c.client.AllowRebalance()
	records := c.client.PollFetches(ctx).Records()
	if len(records) == 0 || c.client.CommitRecords(ctx, records...) != nil {
		return
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	for _, record := range records {
		c.seen = append(c.seen, string(record.Value))
	}
}

func (c *consumer) partitions() (n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, owns := range c.owned {
		if owns {
			n++
		}
	}
	return n
}

func seenBy(consumers ...*consumer) (seen []string) {
	for _, c := range consumers {
		c.mu.Lock()
		seen = append(seen, c.seen...)
		c.mu.Unlock()
	}
	return seen
}

func TestConsumersShareATopicAndFollowASeek(t *testing.T) {
	t.Parallel()
	for _, balancer := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.CooperativeStickyBalancer()} {
		t.Run(balancer.ProtocolName(), func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			producer := f.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
			var produced []string
			produce := func() {
				var records []*kgo.Record
				for i := range 5 * partitions {
					value := strconv.Itoa(len(produced))
					produced = append(produced, value)
					record := &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte(value)}
					records = append(records, record)
				}
				require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
			}

			produce()
			first := f.consume(balancer)
			eventually(t, func() bool { return len(seenBy(first)) >= len(produced) })

			second := f.consume(balancer)
			eventually(t, func() bool { return first.partitions() == 2 && second.partitions() == 2 })
			produce()
			eventually(t, func() bool { return len(seenBy(first, second)) >= len(produced) })
			require.Len(t, seenBy(second), 10)

			first.stop()
			produce()
			eventually(t, func() bool { return len(seenBy(first, second)) >= len(produced) })
			require.ElementsMatch(t, produced, seenBy(first, second))

			before := len(seenBy(second))
			f.seek(broker.SeekRequest{Offset: new(int64(0))})
			eventually(t, func() bool { return len(seenBy(second)) >= before+len(produced) })
			require.ElementsMatch(t, produced, seenBy(second)[before:])
		})
	}
}
