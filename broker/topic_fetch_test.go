package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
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

// The broker has no database, and no memory for records, so a fetch that reads for itself fails.
func TestIdleFetchesShareAPollThatIsLate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &Broker{logWatch: logwatch.New(), hints: noHints{}, fetching: semaphore.NewWeighted(0)}
		b.watch = newWatch(b)
		state := pg.LogState{Queue: 1, High: 5}
		var polls atomic.Int64
		go b.logWatch.Run(t.Context(), time.Hour, func(context.Context, []pg.LogName) ([]pg.LogState, error) {
			polls.Add(1)
			time.Sleep(100 * time.Millisecond)
			return []pg.LogState{state}, nil
		})

		known := knownPartitions{indexes: []int{0}, queues: []int64{1}, names: []pg.LogName{{Queue: "q"}}}
		request := TopicFetch{MinBytes: 1, MaxBytes: 1, MaxWait: 500 * time.Millisecond}
		b.logWatch.Subscribe(known.names).Record([]pg.LogPage{{LogState: state}}, time.Now())

		var fetches sync.WaitGroup
		for range 50 {
			time.Sleep(5 * time.Millisecond)
			f := &topicFetch{b: b, request: request, arrived: time.Now(), known: known, offsets: []int64{5}}
			f.logs, f.subscription = make([]TopicLog, 1), b.logWatch.Subscribe(known.names)
			fetches.Go(func() {
				assert.NoError(t, f.run(t.Context()))
				assert.EqualValues(t, 5, f.logs[0].High)
			})
		}
		fetches.Wait()
		time.Sleep(time.Second)
		require.EqualValues(t, 1, polls.Load())
	})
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
