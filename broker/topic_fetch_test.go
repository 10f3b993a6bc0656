package broker

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/logread"
	"waggle/pg"
)

func TestAppendsAndWakesReachWaitingFetchesWithoutAPoll(t *testing.T) {
	t.Parallel()
	b := &Broker{logs: logread.New(logread.Config{})}
	b.watch = newWatch(b)
	key := queueKey{DefaultTenant, "q"}
	subscription := b.logs.Subscribe([]pg.LogName{{Tenant: key.tenant, Queue: key.name, Partition: "0"}})

	b.watch.written(&queue{queueKey: key}, &partition{name: "0"}, 0, 0)
	require.Len(t, subscription.Changed(), 1)
	subscription.Observe()

	b.metrics = newMetrics(prometheus.NewRegistry(), b)
	b.HandleWake(&key.tenant, key.name, "0")
	require.Len(t, subscription.Changed(), 1)

	var interests []queueKey
	b.EachInterest(func(tenant uuid.UUID, name string) { interests = append(interests, queueKey{tenant, name}) })
	require.Equal(t, []queueKey{key}, interests)
}

func TestATopicFetchHoldsItsMemoryUntilItIsReleased(t *testing.T) {
	t.Parallel()
	b := newBundle(t, 1, func(c *Config) { c.FetchBytes = MaxTopicFetchBytes }).brokers[0]
	b.Push(t.Context(), DefaultTenant, "", []PushItem{{Queue: "q", Partition: "0", Payload: []byte("1")}})
	request := TopicFetch{Tenant: DefaultTenant, MaxBytes: 1 << 30}
	request.Entries = []TopicFetchEntry{{TopicPartition: TopicPartition{Topic: "q"}}}

	logs, release, err := b.FetchTopics(t.Context(), request)
	require.NoError(t, err)
	require.Len(t, logs[0].Runs, 1)

	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, _, err = b.FetchTopics(ctx, request)
	require.ErrorIs(t, err, context.DeadlineExceeded)

	release()
	_, release, err = b.FetchTopics(t.Context(), request)
	require.NoError(t, err, "it needs all of the memory")
	release()
}
