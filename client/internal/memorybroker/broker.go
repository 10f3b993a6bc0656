// Package memorybroker stands in for a broker and its workers in tests of tasks. It responds to the requests of a real
// client, so arguments, results and errors are encoded as always.
//
// It starts no goroutine: handlers run on the goroutine that waits. Its clock moves only when nothing else is due.
package memorybroker

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"

	"waggle/client"
	"waggle/client/internal/taskhook"
)

const (
	// maxDeliveries ends a wait for jobs that snooze, or submit others, without end.
	maxDeliveries = 100_000
	forever       = time.Duration(math.MaxInt64)
)

var (
	errStuck = errors.New("the wait needs a task that has no handler in this test; " +
		"define it in an app of the same name, and pass that app to waggletest.NewTasks too")
	errEndless = fmt.Errorf("jobs remain after %d deliveries; use Advance for tasks that never end", maxDeliveries)
)

// Broker holds jobs and flows. It is safe for concurrent use.
type Broker struct {
	client *client.Client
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
	running    int
	// changed is closed and replaced when a job is sent or ends, or a handler returns.
	changed chan struct{}
}

// New returns a broker without apps.
func New(handlerContext func() context.Context) *Broker {
	b := &Broker{
		handlerContext: handlerContext, changed: make(chan struct{}),
		byID: map[string]*job{}, unique: map[uniqueValue]*job{}, flows: map[string]*flow{},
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

// Serve adds an app's handlers.
func (b *Broker) Serve(app taskhook.App) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.apps = append(b.apps, app)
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
	return err
}

// await runs jobs until the condition holds.
func (b *Broker) await(ctx context.Context, isDone func() bool) error {
	if err := b.run(ctx, forever, isDone); err != nil {
		return err
	}
	if !isDone() {
		return errStuck
	}
	return nil
}

// run delivers jobs until the condition holds, or none is running or due by the given time.
func (b *Broker) run(ctx context.Context, until time.Duration, isDone func() bool) error {
	for range maxDeliveries {
		if isDone() {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}

		j := b.next()
		switch {
		case j != nil && j.due <= until:
			b.now = max(b.now, j.due)
			b.deliver(j)
		case b.running > 0:
			b.awaitChange(ctx)
		default:
			return nil
		}
	}
	return errEndless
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
