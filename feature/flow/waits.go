package flow

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/flow/store"
	"waggle/feature/job"
)

const (
	maxWaits = 10_000
	// waitPoll is how soon a wait notices an end that another broker has recorded. Each awaited flow adds waitCost.
	waitPoll, waitCost = 100 * time.Millisecond, 100 * time.Microsecond
	// drainCheck is how soon it notices that the broker stops.
	drainCheck = 250 * time.Millisecond
)

// waits are the requests that wait for flows on this broker. One statement polls for all of them.
type waits struct {
	env  feature.Env
	loop *feature.Loop

	mu     sync.Mutex // guards what follows
	byFlow map[uuid.UUID]*waiters
	count  int
}

type waiters struct {
	ended chan struct{}
	count int
}

func newWaits(env feature.Env) *waits {
	loop := feature.NewLoop("flow waits", time.Hour, env.Logger)
	loop.Slack = waitPoll + maxWaits*waitCost
	return &waits{env: env, loop: loop, byFlow: map[uuid.UUID]*waiters{}}
}

// await returns when the flow is no longer running, or the wait is over.
func (w *waits) await(ctx context.Context, flow uuid.UUID, wait job.Wait) error {
	joined := w.join(flow)
	if joined == nil {
		return job.ErrTooManyWaits
	}
	defer w.leave(flow, joined)

	ctx, cancel := context.WithTimeout(ctx, wait.For)
	defer cancel()
	for wait.Unless == nil || !wait.Unless() {
		select {
		case <-joined.ended:
			return nil
		case <-ctx.Done():
			return nil
		case <-time.After(drainCheck):
		}
	}
	return nil
}

// join returns nil at the limit.
func (w *waits) join(flow uuid.UUID) *waiters {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.count == maxWaits {
		return nil
	}

	if w.byFlow[flow] == nil {
		w.byFlow[flow] = &waiters{ended: make(chan struct{})}
	}
	w.byFlow[flow].count++
	w.count++
	w.loop.Wake()
	return w.byFlow[flow]
}

func (w *waits) leave(flow uuid.UUID, joined *waiters) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.count--
	joined.count--
	if joined.count == 0 && w.byFlow[flow] == joined {
		delete(w.byFlow, flow)
	}
}

func (w *waits) end(flow uuid.UUID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if joined := w.byFlow[flow]; joined != nil {
		close(joined.ended)
		delete(w.byFlow, flow)
	}
}

func (w *waits) poll(ctx context.Context) (time.Duration, error) {
	w.mu.Lock()
	flows := slices.Collect(maps.Keys(w.byFlow))
	w.mu.Unlock()
	if len(flows) == 0 {
		return time.Hour, nil
	}

	ended, err := store.NotRunning(ctx, w.env.DB, flows)
	for _, flow := range ended {
		w.end(flow)
	}
	return waitPoll + time.Duration(len(flows))*waitCost, err
}
