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
	c := &Tasks{}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.quiet = sync.NewCond(&c.mu)
	return c
}

// Context is for work that no request waits for. It ends with Cancel.
func (c *Tasks) Context() context.Context { return c.ctx }

// Cancel asks all background work to stop, with contract.ErrClosed as the cause.
func (c *Tasks) Cancel() { c.cancel(contract.ErrClosed) }

// Every runs round at each interval until Cancel. Rounds do not overlap.
func (c *Tasks) Every(interval time.Duration, round func(now time.Time)) {
	c.Go(func() {
		for now := range chans.Ticks(c.ctx.Done(), interval) {
			round(now)
		}
	})
}

// Go runs work on a new goroutine. It reports false once Wait has returned, so it never refuses a running task.
func (c *Tasks) Go(work func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return false
	}
	c.n++
	go func() {
		defer c.leave()
		work()
	}()
	return true
}

func (c *Tasks) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n--; c.n == 0 {
		c.quiet.Broadcast()
	}
}

// Wait returns when no task is running, including those that others start meanwhile.
func (c *Tasks) Wait() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.n > 0 {
		c.quiet.Wait()
	}
	c.ended = true
}
