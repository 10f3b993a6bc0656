// Package memorybroker stands in for a broker and its workers in tests of tasks. It responds to the requests of a real
// client, so arguments, results and errors are encoded as always.
//
// It starts no goroutine: handlers run on the goroutine that waits. Its clock moves only when nothing else is due,
// or with real time while a step runs beside a wait.
package memorybroker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"waggle/client"
	"waggle/client/internal/memorykv"
	"waggle/client/internal/taskhook"
	"waggle/client/internal/waithook"
)

const (
	// maxDeliveries ends a wait for jobs that snooze, or submit others, without end.
	maxDeliveries = 100_000
	forever       = time.Duration(math.MaxInt64)
)

var (
	errStuck = errors.New("the wait needs a task that has no handler in this test; " +
		"give it one with waggletest.Stub, or pass its app to waggletest.NewTasks")
	errAtLimit = errors.New("the wait would never end, because waiting handlers have all places of a job's limit; " +
		"use task.Run, which releases its place, or raise the limit")
	errEndless = fmt.Errorf("jobs remain after %d deliveries; use Advance for tasks that never end", maxDeliveries)
)

// Broker holds jobs, flows, signals, messages and a key-value store. It is safe for concurrent use.
type Broker struct {
	client *client.Client
	// began is the real time at which the simulated clock stood at 0.
	began time.Time
	// handlerContext returns the parent of the handlers' contexts. They must not inherit a waiting caller's values.
	handlerContext func() context.Context

	mu   sync.Mutex // guards what follows, with all jobs and flows; it is released while a handler runs
	apps []taskhook.App
	// now is the time since the start.
	now time.Duration
	// sent has all jobs in the order of sending, and open those that have not ended.
	sent, open []*job
	byID       map[string]*job
	unique     map[uniqueValue]*job
	flows      map[string]*flow
	signals    map[signalName]*signal
	// parents has the waits for children, by the ID of the flow.
	parents map[string]*step
	gates   map[gateID]*gate
	kv      memorykv.Store
	running int
	// changed is closed and replaced when a job is sent or ends, a wait may be over, or a handler returns.
	changed chan struct{}
}

// New returns a broker without apps.
func New(handlerContext func() context.Context) *Broker {
	b := &Broker{
		began: time.Now(), handlerContext: handlerContext, changed: make(chan struct{}),
		byID: map[string]*job{}, unique: map[uniqueValue]*job{}, flows: map[string]*flow{},
		signals: map[signalName]*signal{}, parents: map[string]*step{}, gates: map[gateID]*gate{},
	}
	config := client.Config{URLs: []string{"http://tasks.invalid"}, HTTP: &http.Client{Transport: newTransport(b)}}
	c, err := client.New(config)
	if err != nil {
		panic(err) // the configuration is constant
	}

	b.client = c
	return b
}

// Client returns a client that opens no connection.
func (b *Broker) Client() *client.Client { return b.client }

// clock returns the simulated time.
func (b *Broker) clock() time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.began.Add(b.now)
}

// Serve adds an app's handlers.
func (b *Broker) Serve(app taskhook.App) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.apps = append(b.apps, app)
}

// Prefer is Serve for handlers that replace those of the other apps, also for the jobs that wait for a retry.
func (b *Broker) Prefer(app taskhook.App) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.apps = slices.Insert(b.apps, 0, app)
	for _, j := range b.open {
		j.handler = nil
	}
}

// Jobs returns copies of all jobs, in the order of sending.
func (b *Broker) Jobs() []Snapshot {
	b.mu.Lock()
	defer b.mu.Unlock()

	jobs := make([]Snapshot, len(b.sent))
	for i, j := range b.sent {
		jobs[i] = j.snapshot(b.now)
	}
	return jobs
}

// Drain runs jobs until none can run.
func (b *Broker) Drain(ctx context.Context) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.run(ctx, forever, func() bool { return false })
}

// Advance moves the clock, and runs the jobs that become due.
func (b *Broker) Advance(ctx context.Context, by time.Duration) error {
	b.mu.Lock()
	defer b.mu.Unlock()

	until := b.now + by
	err := b.run(ctx, until, func() bool { return false })
	b.now = max(b.now, until)
	if err != nil {
		return err
	}
	return b.run(ctx, until, func() bool { return false }) // the jobs whose children could not run in that time
}

// await runs jobs until the condition holds, or the waiter's timeout has passed on the simulated clock.
func (b *Broker) await(ctx context.Context, isDone func() bool) error {
	until := forever
	timeout := waithook.TimeoutOf(ctx)
	if timeout != nil {
		until = b.now + min(timeout.Duration, forever-b.now)
	}

	if err := b.run(ctx, until, isDone); err != nil {
		return err
	}
	if isDone() {
		return nil
	}
	if b.next() == nil {
		if slices.ContainsFunc(b.open, b.lacksPlace) {
			return errAtLimit
		}
		return errStuck
	}

	b.now = max(b.now, until)
	timeout.Expire() // without a timeout, the next job would have run
	return context.DeadlineExceeded
}

// run delivers jobs until the condition holds, or none is running or due by the given time.
func (b *Broker) run(ctx context.Context, until time.Duration, isDone func() bool) error {
	callers := callersOf(ctx)
	for range maxDeliveries {
		if isDone() {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}

		j := b.next()
		switch {
		case j != nil && b.startOf(j) <= until:
			b.now = b.startOf(j)
			b.deliver(j, callers)
		case b.running > callers:
			b.awaitChange(ctx)
		default:
			return nil
		}
	}
	return errEndless
}

type callersKey struct{}

// callersOf counts the running handlers that cannot return before a wait with this context does: the one that waits,
// and those whose waits have run it.
func callersOf(ctx context.Context) int {
	callers, _ := ctx.Value(callersKey{}).(int)
	return callers
}

func (b *Broker) awaitChange(ctx context.Context) {
	changed := b.changed
	b.mu.Unlock()
	defer b.mu.Lock()

	select {
	case <-changed:
	case <-ctx.Done():
	}
}

func (b *Broker) notify() {
	close(b.changed)
	b.changed = make(chan struct{})
}
