package worker

import (
	"context"
	"sync"
	"time"

	"waggle/client/internal/jobrules"
	"waggle/internal/lib/retry"
)

const (
	// maxPops is the number of pops that a source has in flight. There is one more sender, so an ack never waits for
	// one.
	maxPops = 2
	// maxUnsentAcks stops the pops of a source whose acks do not keep up.
	maxUnsentAcks = 2 * maxAcksPerRequest
	checkTimeout  = 5 * time.Second
	// maxPerKey is the highest PerKey that a broker accepts.
	maxPerKey = 10_000
)

// source consumes one queue with key or message delivery. Its senders exchange acks for messages, and the scheduler
// starts the handlers.
type source struct {
	*worker
	pool             *scheduler
	priority, weight int
	// batching is set if all handlers take batches.
	batching bool
	// routing is zero except for tasks.
	routing jobrules.Routing

	// The scheduler's mutex guards what follows.

	// changed wakes the senders.
	changed sync.Cond
	// ready holds the runs that have not started, and waiting is their size.
	ready   []*run
	waiting int
	running int
	// returning is as in the scheduler, and lentBytes is the size of the leases that have a loan.
	returning, lentBytes int
	// granted is capacity for the next pop, and requested that of the pops in flight, except long polls.
	granted, requested int
	// credit is the state of the weighted round-robin.
	credit int
	// idle is set if the last pop failed or returned less than it asked for.
	idle bool
	// backlogged is set if the source takes grants.
	backlogged bool

	acks   []pendingAck
	acking bool
	pops   int
	leases int
	// averageSize is that of the previous response's messages.
	averageSize            int
	popBackoff, ackBackoff retry.Backoff
	unknownVersionLogged   time.Time
	// refusal is the error that stopped the source.
	refusal error
}

func newSource(pool *scheduler, w *worker, priority, weight int) *source {
	s := &source{
		worker: w, pool: pool, priority: priority, weight: weight, batching: true,
		averageSize: messageOverhead, popBackoff: popBackoff.Start(), ackBackoff: ackBackoff.Start(),
	}
	s.changed.L = &pool.mu
	pool.changed.L = &pool.mu
	for _, h := range w.handlers {
		s.batching = s.batching && h.batch
		if h.ruleSource != nil {
			s.routing = h.ruleSource.RoutingFor(w.Queue)
		}
	}
	return s
}

// serve runs the source until ctx ends and all its leases are settled. It calls stop if a broker refuses it.
func (s *source) serve(ctx context.Context, stop context.CancelFunc) error {
	work, abort := s.workContext(ctx)
	defer abort()

	var senders sync.WaitGroup
	for range maxPops + 1 {
		senders.Go(func() { s.send(ctx, work, stop) })
	}

	s.pool.mu.Lock()
	s.pool.advance()
	s.pool.mu.Unlock()

	<-ctx.Done()
	s.pool.mu.Lock()
	s.handBackWaiting(func(*run) bool { return true })
	s.pool.advance()
	s.changed.Broadcast()
	s.pool.mu.Unlock()

	senders.Wait()
	return s.refusal
}

func (s *source) reserved() int { return s.granted + s.requested }

// headroom is what the source's own Concurrency allows it to fetch.
func (s *source) headroom() int {
	return s.Concurrency + s.prefetch(s.Concurrency) - s.running - s.waiting - s.reserved()
}

// prefetch returns how many messages the source may lease ahead for this number of slots.
func (s *source) prefetch(slots int) int {
	if s.routing.HasLimits {
		return 0
	}
	return s.pool.pace.prefetch(slots)
}

func (s *source) canFetch() bool {
	return !s.isStopping() && len(s.acks) < maxUnsentAcks && s.budget.allowance() > 0
}

// popSize returns the size of the pop that is due, or 0.
func (s *source) popSize() int {
	switch {
	case s.isStopping(), s.pops == maxPops:
		return 0
	case s.idle && (s.pops > 0 || !s.canFetch()):
		return 0
	case s.idle:
		return max(s.pool.pollSize(s), 0)
	case s.granted >= s.Batch:
		return s.granted
	case s.pops > 0, s.granted < s.waiting/2: // a later pop will be larger, and is still in time
		return 0
	}
	return s.granted
}

// sizeOf returns the capacity that a waiting run takes.
func (s *source) sizeOf(r *run) int {
	if s.batching {
		return 1
	}
	return len(r.messages)
}

func (s *source) enqueue(r *run) {
	if s.isStopping() {
		s.handBack(r)
		return
	}

	s.ready = append(s.ready, r)
	s.waiting += s.sizeOf(r)
}

func (s *source) take() *run {
	r := s.ready[0]
	s.ready[0] = nil
	s.ready = s.ready[1:]
	s.waiting -= s.sizeOf(r)
	return r
}

// handBackWaiting returns the selected runs to the broker, and reports whether there were any.
func (s *source) handBackWaiting(selected func(*run) bool) bool {
	before := len(s.ready)
	for range before {
		r := s.take()
		if selected(r) {
			s.handBack(r)
			continue
		}

		s.ready = append(s.ready, r)
		s.waiting += s.sizeOf(r)
	}
	return len(s.ready) < before
}
