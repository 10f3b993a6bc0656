package ledger

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

const (
	jobGroupName = "g"
	jobLeaseTime = time.Second
	jobWorkers   = 4
	jobKeys      = 24
	// jobBacklog is the number of unsettled jobs at which the producer waits.
	jobBacklog = 80
)

// JobGroup describes a group with key or message delivery, and its queue.
type JobGroup struct {
	// Queue is created by StartJobs.
	Queue string
	// Delivery is client.PerKey or client.PerMessage.
	Delivery client.DeliveryMode
	// MaxInFlight is off if zero.
	MaxInFlight int
	// RatePerSecond is off if zero.
	RatePerSecond float64
	// Trickle replaces the backlog with single pushes to a few keys, for which long polls wait on every broker.
	Trickle bool
	// MaxInFlightPerPartition is off if zero.
	MaxInFlightPerPartition int
	// MaxOpen is the default if zero. Clients cannot observe it, so Audit does not check it.
	MaxOpen int
	// Fair splits pops over the partitions.
	Fair bool
	// Controlled adds a history, a result to each completed job, and a client that cancels jobs.
	Controlled bool
}

// Jobs drives a group with key or message delivery. Its workers complete, fail, retry, dead-letter and abandon
// messages in any order and on any broker, extend their leases, and ack in transactions.
//
// Call Drain and then Audit. In between, wait until the database has no open messages: an ack with an unknown outcome
// can leave one.
type Jobs struct {
	group JobGroup
	began time.Time
	// brokers has a client for each broker, which makes one attempt per request. cluster fails over.
	brokers []*client.Client
	cluster *client.Client

	stopProducer, stopWorkers context.CancelFunc
	producing, working        sync.WaitGroup

	mu      sync.Mutex // guards what follows, and the history's leases
	history jobHistory
	// unsettled holds the pushed jobs that no ack can have settled yet.
	unsettled map[job]bool
	events    map[jobEvent]int
	// kills ends the current life of each worker.
	kills [jobWorkers]context.CancelFunc
	// unexpected holds the errors that no outage explains.
	unexpected []error
}

// jobEvent is something that a run must have done before its audit means anything.
type jobEvent string

const (
	eventCompleted     jobEvent = "completed"
	eventFailed        jobEvent = "failed"
	eventRetried       jobEvent = "retried"
	eventDeadLettered  jobEvent = "dead-lettered"
	eventTransaction   jobEvent = "completed in a transaction"
	eventExtended      jobEvent = "extended"
	eventAbandoned     jobEvent = "abandoned"
	eventRefused       jobEvent = "refused"
	eventUnknown       jobEvent = "unknown"
	eventSeveralOfAKey jobEvent = "leased with its key's previous message"
	eventCancelled     jobEvent = "cancelled while it waited"
	eventCancelling    jobEvent = "cancelled while it was leased"
)

// StartJobs configures the queue and the group, and starts a producer and the workers.
func StartJobs(t testing.TB, group JobGroup, urls []string) *Jobs {
	t.Helper()
	j := &Jobs{
		group:     group,
		began:     time.Now(),
		cluster:   testkit.NewClient(t, urls...),
		history:   jobHistory{group: group, stored: map[job]string{}, partitions: map[job]string{}},
		unsettled: map[job]bool{},
		events:    map[jobEvent]int{},
	}
	for _, url := range urls {
		j.brokers = append(j.brokers, testkit.NewClientOf(t, client.Config{URLs: []string{url}, Rounds: 1}))
	}
	j.configure(t)

	var producing, working context.Context
	producing, j.stopProducer = context.WithCancel(t.Context())
	working, j.stopWorkers = context.WithCancel(t.Context())
	if group.Trickle {
		for producer := range trickleProducers {
			j.producing.Go(func() { j.trickle(working, producing.Done(), producer) })
		}
	} else {
		j.producing.Go(func() { j.produce(working, producing.Done()) })
	}
	if group.Controlled {
		j.producing.Go(func() { j.cancelJobs(working, producing) })
	}
	for slot := range jobWorkers {
		j.working.Go(func() { j.restartWorker(working, slot) })
	}

	t.Cleanup(j.producing.Wait)
	t.Cleanup(j.working.Wait)
	return j
}

func (j *Jobs) configure(t testing.TB) {
	t.Helper()
	options := map[string]any{"keyPartitions": 3, "retryLimit": 1, "retryBackoffMs": 20}
	_, err := j.cluster.Configure(t.Context(), client.Configuration{Queue: j.group.Queue, Options: options})
	require.NoError(t, err)

	historySeconds := 0
	if j.group.Controlled {
		historySeconds = 3600
	}
	_, err = j.cluster.ConfigureGroup(t.Context(), client.ConfigureGroupRequest{
		Queue:         j.group.Queue,
		Group:         jobGroupName,
		Mode:          "all",
		Delivery:      j.group.Delivery,
		MaxInFlight:   &j.group.MaxInFlight,
		RatePerSecond: &j.group.RatePerSecond,

		MaxInFlightPerPartition: &j.group.MaxInFlightPerPartition,
		MaxOpen:                 &j.group.MaxOpen,
		Fair:                    &j.group.Fair,
		HistorySeconds:          &historySeconds,
	})
	require.NoError(t, err)
}

// KillWorker ends a worker wherever it is, as a crash would: its connection closes, and it never uses its lease
// again. A new worker takes its place.
func (j *Jobs) KillWorker() {
	j.mu.Lock()
	defer j.mu.Unlock()

	if kill := j.kills[rand.IntN(jobWorkers)]; kill != nil {
		kill()
	}
}

// AwaitProgress waits until more messages have been completed.
func (j *Jobs) AwaitProgress(t testing.TB, messages int) {
	t.Helper()
	before := j.count(eventCompleted)
	testkit.Eventually(t, j.group.Queue+" makes progress", func() bool {
		return j.count(eventCompleted) >= before+messages
	})
}

// Drain waits until every kind of event has happened, stops the producer, and waits until the workers have settled all
// messages. It leaves the report of lost messages to Audit.
func (j *Jobs) Drain(t testing.TB) {
	t.Helper()
	required := []jobEvent{
		eventCompleted, eventFailed, eventRetried, eventDeadLettered, eventTransaction, eventExtended, eventAbandoned,
	}
	if j.group.Delivery == client.PerKey {
		required = append(required, eventSeveralOfAKey)
	}
	if j.group.Controlled {
		required = []jobEvent{eventCompleted, eventFailed, eventTransaction, eventCancelled, eventCancelling}
	}
	if j.group.Trickle {
		required = []jobEvent{eventCompleted} // the others are rare
	}
	for _, event := range required {
		what := fmt.Sprintf("a message of %s is %s", j.group.Queue, event)
		testkit.Eventually(t, what, func() bool { return j.count(event) > 0 })
	}

	j.stopProducer()
	j.producing.Wait()

	deadline := time.Now().Add(testkit.Timeout)
	for j.backlog() > 0 && time.Now().Before(deadline) {
		testkit.BackOff(t.Context())
	}
}

// Audit stops the workers, and fails the test if a guarantee was broken.
func (j *Jobs) Audit(t testing.TB) {
	t.Helper()
	j.stopWorkers()
	j.working.Wait()
	j.history.deadLetters = j.readDeadLetters(t)
	j.history.receipts = j.readReceipts(t)
	if j.group.Controlled {
		j.history.endings = j.readEndings(t)
	}

	violations := j.history.audit()
	for _, violation := range violations[:min(len(violations), 20)] {
		t.Errorf("%s: %s", j.group.Queue, violation)
	}
	for _, err := range j.unexpected[:min(len(j.unexpected), 20)] {
		t.Errorf("%s: a client was told: %v", j.group.Queue, err)
	}

	inFlight, _ := peakInFlight(j.history.holds())
	t.Logf("%s: %d messages, %d leases, at least %d in flight at once, %d violations",
		j.group.Queue, len(j.history.stored), len(j.history.leases), inFlight, len(violations))
	if j.group.RatePerSecond > 0 {
		burst, _ := peakBurst(j.history.leases, j.group.RatePerSecond)
		t.Logf("%s: a burst of at least %.0f", j.group.Queue, burst)
	}
	for _, event := range slices.Sorted(maps.Keys(j.events)) {
		t.Logf("%s: %d %s", j.group.Queue, j.events[event], event)
	}
}

// produce pushes until stop is closed. A batch is stored before the next is sent, which fixes the order of each key.
func (j *Jobs) produce(ctx context.Context, stop <-chan struct{}) {
	next := map[string]int{}
	for {
		select {
		case <-stop:
			return
		default:
		}
		if j.backlog() >= jobBacklog {
			testkit.BackOff(ctx)
			continue
		}

		batch := make([]job, 1+rand.IntN(20))
		for i := range batch {
			key := rand.IntN(1 + rand.IntN(jobKeys)) // some keys are much busier than others
			series := fmt.Sprintf("k%d", key)
			batch[i] = job{Series: series, Number: next[series], Keyless: key%4 == 1}
			next[series]++
		}
		j.push(ctx, batch)
	}
}

// push retries until all jobs are stored.
func (j *Jobs) push(ctx context.Context, batch []job) {
	items := make([]client.Item, len(batch))
	for i, pushed := range batch {
		items[i] = client.Item{Queue: j.group.Queue, TransactionID: pushed.String(), Payload: encode(pushed)}
		if !pushed.Keyless {
			items[i].Key = pushed.Series
		}
	}

	j.mu.Lock()
	for _, pushed := range batch {
		j.unsettled[pushed] = true
	}
	j.mu.Unlock()

	results, err := j.anyBroker().Push(ctx, items)
	for err != nil && ctx.Err() == nil {
		j.noteError(err)
		testkit.BackOff(ctx)
		results, err = j.anyBroker().Push(ctx, items)
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	for i, result := range results {
		j.history.stored[batch[i]] = result.MessageID
	}
}

func (j *Jobs) readDeadLetters(t testing.TB) []job {
	t.Helper()
	var jobs []job
	for {
		query := client.DeadLetterQuery{Queue: j.group.Queue, Limit: 500, Offset: len(jobs)}
		letters, err := j.cluster.DeadLetters(t.Context(), query)
		require.NoError(t, err)
		if len(letters) == 0 {
			return jobs
		}

		for _, letter := range letters {
			var dead job
			require.NoError(t, json.Unmarshal(letter.Data, &dead))
			jobs = append(jobs, dead)
		}
	}
}

func (j *Jobs) readReceipts(t testing.TB) []receipt {
	t.Helper()
	var receipts []receipt
	for {
		request := client.PopRequest{Queue: j.receiptQueue(), Batch: 10_000, Partitions: -1, AutoAck: true}
		answer, err := j.cluster.Pop(t.Context(), request)
		require.NoError(t, err)
		if answer == nil {
			return receipts
		}

		for _, m := range answer.Messages {
			var r receipt
			require.NoError(t, json.Unmarshal(m.Data, &r))
			receipts = append(receipts, r)
		}
	}
}

func (j *Jobs) receiptQueue() string { return j.group.Queue + ".receipts" }

func (j *Jobs) anyBroker() *client.Client { return j.brokers[rand.IntN(len(j.brokers))] }

func (j *Jobs) now() time.Duration { return time.Since(j.began) }

func (j *Jobs) count(event jobEvent) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.events[event]
}

func (j *Jobs) backlog() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.unsettled)
}

// noteError keeps an error unless an outage or a killed worker explains it.
func (j *Jobs) noteError(err error) {
	explained := errors.Is(err, context.Canceled) || errors.Is(err, client.ErrUnavailable) ||
		errors.Is(err, client.ErrOutcomeUnknown)
	if err == nil || explained {
		return
	}

	j.mu.Lock()
	defer j.mu.Unlock()
	j.unexpected = append(j.unexpected, err)
}

func encode[T job | receipt](value T) json.RawMessage {
	encoded, _ := json.Marshal(value) // only strings, numbers and booleans
	return encoded
}
