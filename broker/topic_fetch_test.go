package broker

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/semaphore"

	"waggle/broker/internal/logwatch"
	"waggle/pg"
)

func TestAppendsAndWakesReachWaitingFetchesWithoutAPoll(t *testing.T) {
	t.Parallel()
	b := &Broker{tidings: newTidings(), logWatch: logwatch.New()}
	b.watch = newWatch(b)
	key := queueKey{DefaultTenant, "q"}
	subscription := b.logWatch.Subscribe([]pg.LogName{{Tenant: key.tenant, Queue: key.name, Partition: "0"}})

	b.watch.written(&queue{queueKey: key}, &partition{name: "0"}, 0)
	require.Len(t, subscription.Changed(), 1)
	subscription.Observe()

	b.metrics = newMetrics(prometheus.NewRegistry(), b)
	b.HandleWake(&key.tenant, key.name, "0")
	require.Len(t, subscription.Changed(), 1)

	var interests []queueKey
	b.EachInterest(func(tenant uuid.UUID, name string) { interests = append(interests, queueKey{tenant, name}) })
	require.Equal(t, []queueKey{key}, interests)
}

func TestAnIdleFetchAnswersOnlyFromAnObservationAfterItsArrival(t *testing.T) {
	t.Parallel()
	f := &topicFetch{arrived: time.Now(), offsets: []int64{5}, logs: make([]TopicLog, 1)}
	f.known = knownPartitions{indexes: []int{0}, queues: []int64{1}}
	observed := func(age time.Duration) []logwatch.Observation {
		state := pg.LogState{Queue: 1, High: 5}
		return []logwatch.Observation{{LogState: state, ReadAt: f.arrived.Add(-age), Current: true}}
	}

	require.True(t, f.idle(observed(time.Second), false), "waiting needs no statement")
	require.False(t, f.idle(observed(time.Second), true))
	require.True(t, f.idle(observed(-time.Second), true))
}

func TestATopicFetchHoldsItsMemoryUntilItIsReleased(t *testing.T) {
	t.Parallel()
	b := newBundle(t, 1).brokers[0]
	b.fetching = semaphore.NewWeighted(MaxTopicFetchBytes)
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
	require.True(t, b.fetching.TryAcquire(MaxTopicFetchBytes))
}
