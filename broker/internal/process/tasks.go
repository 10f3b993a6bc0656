package process

import (
	"context"
	"sync"
	"time"

	"waggle/broker/internal/contract"
	"waggle/internal/lib/chans"
)

// Tasks owns the goroutines of a broker, so that shutdown can wait for them.
type Tasks struct {
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu    sync.Mutex // guards everything below
	quiet *sync.Cond
	n     int
	ended bool
}

// NewTasks returns an empty group. End it with Cancel and then Wait.
func NewTasks() *Tasks {
	t := &Tasks{}
	t.ctx, t.cancel = context.WithCancelCause(context.Background())
	t.quiet = sync.NewCond(&t.mu)
	return t
}

// Context is for work that no request waits for. It ends with Cancel.
func (t *Tasks) Context() context.Context { return t.ctx }

// Cancel asks all background work to stop, with contract.ErrClosed as the cause.
func (t *Tasks) Cancel() { t.cancel(contract.ErrClosed) }

// Every runs round at each interval until Cancel. Rounds do not overlap.
func (t *Tasks) Every(interval time.Duration, round func(now time.Time)) {
	t.Go(func() {
		for now := range chans.Ticks(t.ctx.Done(), interval) {
			round(now)
		}
	})
}

// Go runs work on a new goroutine. It reports false once Wait has returned, so it never refuses a running task.
func (t *Tasks) Go(work func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ended {
		return false
	}
	t.n++
	go func() {
		defer t.leave()
		work()
	}()
	return true
}

func (t *Tasks) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.n--; t.n == 0 {
		t.quiet.Broadcast()
	}
}

// Wait returns when no task is running, including those that others start meanwhile.
func (t *Tasks) Wait() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for t.n > 0 {
		t.quiet.Wait()
	}
	t.ended = true
}
