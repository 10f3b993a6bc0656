package objecttest

import (
	"context"
	"crypto/rand"
	"slices"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"waggle/client"
)

const partitions, pushBatch, popBatch = 4, 100, 1000

func scaled(n int) int { return max(int(float64(n)**scale), 1) }

func median(samples []float64) float64 { return slices.Sorted(slices.Values(samples))[len(samples)/2] }

// fill pushes batches of 1 kB messages to the partitions that Kafka clients see, and returns the number of messages.
func (b *broker) fill(name string, batches int) int {
	options := map[string]any{"keyPartitions": partitions}
	_, err := b.Configure(b.t.Context(), client.Configuration{Queue: name, Options: options})
	require.NoError(b.t, err)

	var pushes errgroup.Group
	pushes.SetLimit(partitions)
	for i := range batches {
		pushes.Go(func() error {
			_, err := b.Push(b.t.Context(), batchOf(name, strconv.Itoa(i%partitions), pushBatch))
			return err
		})
	}
	require.NoError(b.t, pushes.Wait())
	return batches * pushBatch
}

// drainRate reads a queue from its start, and returns the messages per second. mode is a delivery mode or "kafka".
func (b *broker) drainRate(name, mode string, count int, afterBatch func()) float64 {
	ctx, cancel := context.WithTimeout(b.t.Context(), 10*time.Minute)
	defer cancel()

	var next func() int
	if mode == "kafka" {
		consumer := b.kafka(kgo.ConsumeTopics(name))
		defer consumer.Close()
		next = func() int {
			fetches := consumer.PollFetches(ctx)
			require.NoError(b.t, fetches.Err())
			return fetches.NumRecords()
		}
	} else {
		group := rand.Text()
		b.createGroup(name, group, client.DeliveryMode(mode))
		request := client.PopRequest{
			Queue: name, Group: group, Delivery: client.DeliveryMode(mode), Batch: popBatch, Compact: true, Wait: true,
		}
		next = func() int { return b.completeBatch(ctx, request) }
	}

	began := time.Now()
	for received := 0; received < count; afterBatch() {
		received += next()
	}
	return float64(count) / time.Since(began).Seconds()
}

func (b *broker) completeBatch(ctx context.Context, request client.PopRequest) int {
	answer, err := b.Pop(ctx, request)
	require.NoError(b.t, err)
	require.NotNil(b.t, answer)

	_, err = b.AckBatch(ctx, request.Group, answer.Completed())
	require.NoError(b.t, err)
	return len(answer.Messages)
}

// peakMemory holds the highest samples of a broker's gauges, in MiB.
type peakMemory struct {
	objects, segments, resident float64
	sampledAt                   time.Time
}

func (p *peakMemory) sample(b *broker) {
	if time.Since(p.sampledAt) < 100*time.Millisecond {
		return
	}

	p.objects = max(p.objects, b.Metric(b.t, "waggle_object_memory_bytes")/(1<<20))
	p.segments = max(p.segments, b.Metric(b.t, "waggle_broker_tail_cache_bytes")/(1<<20))
	p.resident = max(p.resident, b.Metric(b.t, "process_resident_memory_bytes")/(1<<20))
	p.sampledAt = time.Now()
}
