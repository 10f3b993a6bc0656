package worker

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"waggle/client"
)

// maxWeight keeps sums of weights far from overflow.
const maxWeight = 1_000_000

// PoolConfig configures the handlers that several queues share.
type PoolConfig struct {
	// Concurrency is the number of handlers that may run at once, over all queues. The default is 16.
	Concurrency int
}

// Queue is one queue of a pool, with its handlers.
type Queue struct {
	config   Config
	handlers []Handler
	priority int
	weight   int
}

// Serve describes a queue for RunPool, with priority 0 and weight 1. Its Delivery must be PerKey or PerMessage.
// Its Concurrency, if set, is the most handlers of the pool that it may use. All other options apply to it alone.
func Serve(config Config, handlers ...Handler) Queue {
	config.Topics = slices.Clone(config.Topics)
	config.Middleware = slices.Clone(config.Middleware)
	return Queue{config: config, handlers: slices.Clone(handlers), weight: 1}
}

// WithPriority returns the queue with another priority. A free handler goes to a queue only if no queue with a higher
// priority can use it. Running handlers are never interrupted.
func (q Queue) WithPriority(priority int) Queue {
	q.priority = priority
	return q
}

// WithWeight returns the queue with another weight, from 1 to 1,000,000. Queues of equal priority that all have a
// backlog start messages in proportion to their weights.
func (q Queue) WithWeight(weight int) Queue {
	q.weight = weight
	return q
}

// RunPool is Run for several queues that share one pool of handlers. A queue without messages leaves its share to the
// others. If one queue is refused, all stop, and RunPool returns the refusal.
func RunPool(ctx context.Context, c *client.Client, config PoolConfig, queues ...Queue) error {
	if config.Concurrency < 0 || len(queues) == 0 {
		return fmt.Errorf("%w: a pool needs a queue from worker.Serve, and a Concurrency that is not negative",
			client.ErrInvalid)
	}

	pool := &scheduler{concurrency: cmp.Or(config.Concurrency, defaultConcurrency)}
	for _, q := range queues {
		if err := pool.add(c, q); err != nil {
			return err
		}
	}
	slices.SortStableFunc(pool.sources, func(a, b *source) int { return cmp.Compare(b.priority, a.priority) })

	for _, s := range pool.sources {
		if s.routing.TaskDigests != "" { // tasks are routed by name, and have no filter
			continue
		}
		if err := s.declareFilter(ctx); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return nil
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for _, s := range pool.sources {
		s.stopping = ctx.Done()
	}

	var sources errgroup.Group
	for _, s := range pool.sources {
		sources.Go(func() error {
			stopWatching := s.watchFilter(ctx)
			defer stopWatching()
			return s.serve(ctx, stop)
		})
	}
	return sources.Wait()
}

// add validates a queue and creates its source.
func (p *scheduler) add(c *client.Client, q Queue) error {
	config := q.config
	config.Concurrency = min(cmp.Or(config.Concurrency, p.concurrency), p.concurrency)
	w, err := newWorker(c, config, q.handlers)
	if err != nil {
		return err
	}

	isSame := func(s *source) bool { return s.Queue == w.Queue && s.Group == w.Group }
	switch {
	case !w.leasesMessages():
		return fmt.Errorf("%w: queue %q cannot share a pool with partition delivery; "+
			"set Delivery to worker.PerKey or worker.PerMessage, or use worker.Run", client.ErrInvalid, w.Queue)
	case q.weight < 1 || q.weight > maxWeight:
		return fmt.Errorf("%w: the weight of queue %q must be between 1 and %d", client.ErrInvalid, w.Queue, maxWeight)
	case slices.ContainsFunc(p.sources, isSame):
		return fmt.Errorf("%w: queue %q is in the pool twice with the same group; pass all its handlers to one Serve",
			client.ErrInvalid, w.Queue)
	}

	p.sources = append(p.sources, newSource(p, w, q.priority, q.weight))
	return nil
}
