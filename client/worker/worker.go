// Package worker consumes a queue with typed handlers. It pops, renews leases, retries and acknowledges.
//
//	err := worker.Run(ctx, c, worker.Config{Queue: "orders", Group: "billing"},
//		worker.Handle(func(ctx context.Context, m worker.Message[Order]) error {
//			return charge(ctx, m.Value)
//		}))
//
// Partitions are processed concurrently, and the messages of each in order. Delivery is at least once.
package worker

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// Config configures a worker. Only Queue is required.
type Config struct {
	// Group is empty for queue mode. A new group starts at the oldest message, unless SkipExisting is set.
	Queue, Group string
	SkipExisting bool
	// Concurrency is the number of handlers that may run at once. The default is 16.
	Concurrency int
	// Batch is the maximum number of messages per pop. The default is 500.
	Batch int
	// MaxBytes bounds the messages that the worker holds. The default is 64 MiB. One pop takes at most a sixteenth of
	// it, or half of it divided by Concurrency if that is more. A larger message is still processed, and the worker
	// stops popping while its messages exceed the bound.
	MaxBytes int
	// Lease is how long the messages of a crashed worker wait, in whole seconds. The default is 30 s.
	Lease time.Duration
	// Backoff returns the delay after a failed attempt, counted from 1. The default doubles from 1 s to 5 min, with jitter. The
	// queue's retryLimit decides when the message is dead-lettered.
	Backoff func(attempt int) time.Duration
	// SetAside, if positive, lets a partition continue past a failed message. The message goes on a timer to RetryQueue, which the
	// worker also consumes, and is dead-lettered there after this many retries. It loses its place in the order.
	SetAside int
	// StopTimeout is how long running handlers may continue after Run's context ends. The default is 30 s.
	StopTimeout time.Duration
	// Middleware wraps every handler call. The first is the outermost.
	Middleware []Middleware
	// Logger defaults to slog.Default().
	Logger *slog.Logger
}

// RetryQueue is the queue of the messages that this group has set aside.
func (c Config) RetryQueue() string { return c.Queue + ".retry." + cmp.Or(c.Group, client.QueueMode) }

func defaultBackoff(attempt int) time.Duration {
	delay := min(time.Second<<min(max(attempt-1, 0), 9), 5*time.Minute)
	return delay - rand.N(delay/4)
}

type worker struct {
	Config
	client   *client.Client
	handlers map[int64]Handler
	running  chan struct{} // a semaphore for handlers
	acks     acker
	budget   *budget
	stopping <-chan struct{}
}

func newWorker(c *client.Client, config Config, handlers []Handler) (w *worker, err error) {
	negative := min(config.Concurrency, config.Batch, config.MaxBytes, config.SetAside) < 0 || config.Lease < 0
	if config.Queue == "" || negative || config.Lease%time.Second != 0 {
		return nil, fmt.Errorf("%w: worker.Config needs a Queue, no negative numbers, and a Lease in whole seconds", client.ErrInvalid)
	}
	w = &worker{Config: config, client: c, acks: acker{client: c, group: config.Group}}
	w.Concurrency, w.Batch = cmp.Or(w.Concurrency, 16), cmp.Or(w.Batch, 500)
	w.Lease, w.StopTimeout = cmp.Or(w.Lease, 30*time.Second), cmp.Or(w.StopTimeout, 30*time.Second)
	w.Logger = cmp.Or(w.Logger, slog.Default()).With("queue", w.Queue, "group", w.Group)
	if w.running = make(chan struct{}, w.Concurrency); w.Backoff == nil {
		w.Backoff = defaultBackoff
	}

	slots := w.Concurrency
	if w.SetAside > 0 {
		slots *= 2 // the retry queue has its own
	}
	w.budget = newBudget(cmp.Or(w.MaxBytes, defaultMaxBytes), slots)

	w.handlers, err = byVersion(handlers, config.Middleware)
	return w, err
}

// Run consumes until the context ends. It then waits for the running handlers, hands back the other messages without using up an attempt,
// and returns nil. It logs and outlasts outages, a proxy's responses and an expired token. It returns an error only if
// the configuration is invalid, or a broker refuses its pops for a reason that cannot pass, such as a missing role.
func Run(ctx context.Context, c *client.Client, config Config, handlers ...Handler) error {
	w, err := newWorker(c, config, handlers)
	if err != nil {
		return err
	}
	consumers, ctx := errgroup.WithContext(ctx)
	work, abort := context.WithCancel(context.WithoutCancel(ctx))
	defer abort()
	w.stopping = ctx.Done()
	context.AfterFunc(ctx, func() {
		_ = retry.Sleep(work, w.StopTimeout)
		abort()
	})
	pop := client.PopRequest{Queue: w.RetryQueue(), Group: w.Group, Batch: w.Batch, Lease: w.Lease, Mode: "all", Wait: true, Timeout: pollTimeout, Compact: true}
	if retries := pop; w.SetAside > 0 {
		consumers.Go(func() error { return w.consume(ctx, work, retries) })
	}
	if pop.Queue = w.Queue; w.SkipExisting {
		pop.Mode = "new"
	}
	consumers.Go(func() error { return w.consume(ctx, work, pop) })
	return consumers.Wait()
}
