package worker_test

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
)

// stubLatency is the duration of each request to a jobStub.
const stubLatency = time.Millisecond

// jobStub is a broker with key and message delivery that needs no network, so a worker can run on synctest's clock.
// Each queue has one partition. Leases end only through acks and expire.
type jobStub struct {
	client.Direct
	t      *testing.T
	client *client.Client
	log    *testkit.Log
	began  time.Time
	// popDelay is added to the latency of pops.
	popDelay time.Duration
	// failAcks, if set, can fail an ack request. refuse, if set, can reject a single ack.
	failAcks func() error
	refuse   func(client.Ack) bool
	// noop, if set, selects the acks whose messages are reported as settled before.
	noop func(client.Ack) bool
	// failProgress, if set, can fail a renewal with progress. progress holds that of the others.
	failProgress func() error
	progress     journal[[]client.JobProgress]

	mu sync.Mutex // guards what follows
	// open holds the unsettled messages of each queue.
	open    map[string][]*stubJob
	pushed  int
	changed chan struct{}
	acks    []stubAck
	// pops counts the responses with messages.
	pops, ackRequests, extensions int
}

type stubJob struct {
	client.Message
	due       time.Time
	cancelled bool
}

type stubAck struct {
	client.Ack
	// at is the time since the start of the test.
	at time.Duration
}

type noNetwork struct{}

func (noNetwork) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("the stub has no network")
}

// withJobStub runs a parallel test in a synctest bubble.
func withJobStub(t *testing.T, test func(*testing.T, *jobStub)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		b := &jobStub{
			t: t, log: testkit.NewLog(), began: time.Now(), open: map[string][]*stubJob{}, changed: make(chan struct{}),
		}

		var err error
		b.client, err = client.New(client.Config{Direct: b, Rounds: 1, HTTP: &http.Client{Transport: noNetwork{}}})
		require.NoError(t, err)
		test(t, b)
	})
}

func (b *jobStub) config(queue string, delivery client.DeliveryMode, concurrency int) worker.Config {
	return worker.Config{
		Queue: queue, Group: b.t.Name(), Delivery: delivery, Concurrency: concurrency,
		Backoff: func(int) time.Duration { return time.Second },
		Logger:  slog.New(slog.NewTextHandler(b.log, nil)),
	}
}

// start runs a worker. stop ends it and waits for it.
func (b *jobStub) start(config worker.Config, handlers ...worker.Handler) (stop func()) {
	return runUntilStopped(
		b.t,
		func(ctx context.Context) error { return worker.Run(ctx, b.client, config, handlers...) },
	)
}

func runUntilStopped(t *testing.T, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { assert.NoError(t, run(ctx)) })

	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// push adds a message for each key. Their values and offsets count from 0, over all queues.
func (b *jobStub) push(queue string, keys ...string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, key := range keys {
		id := strconv.Itoa(b.pushed)
		m := client.Message{TransactionID: id, PartitionID: queue, Offset: int64(b.pushed), Key: key, Data: []byte(id)}
		b.open[queue] = append(b.open[queue], &stubJob{Message: m})
		b.pushed++
	}
	b.announce()
}

func keyless(n int) []string { return make([]string, n) }

func (b *jobStub) announce() {
	close(b.changed)
	b.changed = make(chan struct{})
}

// expire ends all leases.
func (b *jobStub) expire(queue string) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, job := range b.open[queue] {
		job.LeaseID = ""
	}
	b.announce()
}

// count returns the unsettled messages of a queue, and how many of them are leased.
func (b *jobStub) count(queue string) (open, leased int) {
	synctest.Wait()
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, job := range b.open[queue] {
		if job.LeaseID != "" {
			leased++
		}
	}
	return len(b.open[queue]), leased
}

func (b *jobStub) requireCounts(queue string, open, leased int) {
	b.t.Helper()
	gotOpen, gotLeased := b.count(queue)
	require.Equal(b.t, [2]int{open, leased}, [2]int{gotOpen, gotLeased}, "open and leased messages")
}

// applied returns the accepted acks with the given status.
func (b *jobStub) applied(status client.AckStatus) (acks []stubAck) {
	b.mu.Lock()
	defer b.mu.Unlock()

	for _, ack := range b.acks {
		if ack.Status == status {
			acks = append(acks, ack)
		}
	}
	return acks
}

func (b *jobStub) Pop(_ context.Context, r client.PopRequest) (*client.PopAnswer, error) {
	time.Sleep(stubLatency + b.popDelay)
	if r.PerKey > 10_000 {
		return nil, client.ErrInvalid
	}
	timeout := time.After(r.Timeout)

	for {
		answer, changed := b.claim(r)
		if answer != nil || !r.Wait {
			return answer, nil
		}

		select {
		case <-changed:
		case <-time.After(100 * time.Millisecond): // a delay may have ended
		case <-timeout:
			return nil, nil
		}
	}
}

func (b *jobStub) claim(r client.PopRequest) (*client.PopAnswer, <-chan struct{}) {
	b.mu.Lock()
	defer b.mu.Unlock()

	answer := &client.PopAnswer{Queue: r.Queue, LeaseID: strconv.Itoa(b.pops), Delivery: r.Delivery}
	taken := map[string]int{}
	for _, job := range b.open[r.Queue] {
		if len(answer.Messages) == r.Batch {
			break
		}

		ordered := r.Delivery == client.PerKey && job.Key != ""
		if job.LeaseID != "" || job.due.After(time.Now()) || ordered && taken[job.Key] >= r.PerKey {
			taken[job.Key] = r.PerKey
			continue
		}

		taken[job.Key]++
		job.LeaseID = answer.LeaseID
		job.DeliveryAttempt++
		answer.Messages = append(answer.Messages, job.Message)
	}

	if len(answer.Messages) == 0 {
		return nil, b.changed
	}
	b.pops++
	return answer, nil
}

func (b *jobStub) Ack(_ context.Context, _ string, acks []client.Ack) ([]client.AckResult, error) {
	time.Sleep(stubLatency)
	b.mu.Lock()
	defer b.mu.Unlock()

	b.ackRequests++
	if b.failAcks != nil {
		if err := b.failAcks(); err != nil {
			return nil, err
		}
	}

	results := make([]client.AckResult, len(acks))
	for i, ack := range acks {
		results[i].Success = (b.refuse == nil || !b.refuse(ack)) && b.apply(ack)
		results[i].Noop = b.noop != nil && b.noop(ack)
	}
	b.announce()
	return results, nil
}

func (b *jobStub) apply(ack client.Ack) bool {
	jobs := b.open[ack.PartitionID]
	at := slices.IndexFunc(jobs, func(job *stubJob) bool { return job.Offset == *ack.Offset })
	if at < 0 || jobs[at].LeaseID != ack.LeaseID {
		return false
	}
	b.acks = append(b.acks, stubAck{ack, time.Since(b.began)})

	job := jobs[at]
	if ack.Status != client.Completed {
		job.LeaseID = ""
		job.due = time.Now().Add(time.Duration(*ack.DelayMs) * time.Millisecond)
		for _, later := range jobs[at:] {
			if job.Key != "" && later.Key == job.Key && later.LeaseID == ack.LeaseID {
				later.LeaseID = ""
				later.DeliveryAttempt--
			}
		}
	}

	if ack.Status == client.Completed || ack.Status == client.DeadLetter || job.cancelled {
		copy(jobs[1:], jobs[:at])
		b.open[ack.PartitionID] = jobs[1:]
	}
	return true
}

func (b *jobStub) Extend(_ context.Context, lease string, _ time.Duration) (client.Extension, error) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.extensions++
	for _, jobs := range b.open {
		if slices.ContainsFunc(jobs, func(job *stubJob) bool { return job.LeaseID == lease }) {
			return client.Extension{Success: true}, nil
		}
	}
	return client.Extension{}, nil
}

// journal records values from concurrent handlers.
type journal[T any] struct {
	mu      sync.Mutex // guards entries
	entries []T
}

func (j *journal[T]) add(entry T) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.entries = append(j.entries, entry)
}

func (j *journal[T]) all() []T {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.entries)
}

// sleeping returns a handler that takes the given time.
func sleeping(took time.Duration) worker.Handler {
	return worker.Handle(func(context.Context, message) error {
		time.Sleep(took)
		return nil
	})
}
