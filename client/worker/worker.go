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
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// pollTimeout is short because a stop waits for the poll: cancelling it could leave messages leased.
const pollTimeout = 2 * time.Second

// Config configures a worker. Only Queue is required.
type Config struct {
	// Group is empty for queue mode. A new group starts at the oldest message, unless SkipExisting is set.
	Queue, Group string
	SkipExisting bool
	// Concurrency is the number of handlers that may run at once. The default is 16.
	Concurrency int
	// Batch is the maximum number of messages per pop. The default is 500.
	Batch int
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
	stopping <-chan struct{}
}

func newWorker(c *client.Client, config Config, handlers []Handler) (w *worker, err error) {
	if config.Queue == "" || min(config.Concurrency, config.Batch, config.SetAside) < 0 || config.Lease < 0 || config.Lease%time.Second != 0 {
		return nil, fmt.Errorf("%w: worker.Config needs a Queue, no negative numbers, and a Lease in whole seconds", client.ErrInvalid)
	}
	w = &worker{Config: config, client: c, acks: acker{client: c, group: config.Group}}
	w.Concurrency, w.Batch = cmp.Or(w.Concurrency, 16), cmp.Or(w.Batch, 500)
	w.Lease, w.StopTimeout = cmp.Or(w.Lease, 30*time.Second), cmp.Or(w.StopTimeout, 30*time.Second)
	w.Logger = cmp.Or(w.Logger, slog.Default()).With("queue", w.Queue, "group", w.Group)
	if w.running = make(chan struct{}, w.Concurrency); w.Backoff == nil {
		w.Backoff = defaultBackoff
	}
	w.handlers, err = byVersion(handlers, config.Middleware)
	return w, err
}

// Run consumes until the context ends. It then waits for the running handlers, hands back the other messages without using up an attempt,
// and returns nil. It outlasts outages, and returns an error only if the configuration is invalid or the brokers refuse its pops.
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

// consume keeps up to Concurrency partitions leased until ctx ends. work is the parent of the handlers' contexts.
func (w *worker) consume(ctx, work context.Context, pop client.PopRequest) error {
	var leases sync.WaitGroup
	defer leases.Wait()
	held := make(chan struct{}, w.Concurrency)
	backoff := retry.Policy{Initial: 100 * time.Millisecond, Max: 5 * time.Second, Jitter: 0.3}.Start()
	for ctx.Err() == nil {
		held <- struct{}{} // waits for a free slot
		<-held
		if pop.Partitions = cap(held) - len(held); ctx.Err() != nil {
			break
		}
		answer, err := w.client.Pop(work, pop)
		switch {
		case errors.Is(err, client.ErrInvalid), errors.Is(err, client.ErrUnauthorized), errors.Is(err, client.ErrForbidden), errors.Is(err, client.ErrNotFound), errors.Is(err, client.ErrClosed):
			return fmt.Errorf("pop from %q: %w", pop.Queue, err)
		case err != nil && ctx.Err() == nil:
			w.Logger.WarnContext(ctx, "pop failed; retrying", "error", err)
			_ = backoff.Wait(ctx)
		case answer != nil:
			backoff.Reset()
			partitions := w.split(answer)
			for range partitions {
				held <- struct{}{}
			}
			leases.Go(func() { w.serve(work, answer.LeaseID, partitions, held) })
		}
	}
	return nil
}
