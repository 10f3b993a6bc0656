package broker

import (
	"context"
	"sync"
	"time"

	"waggle/broker/internal/contract"
	"waggle/internal/lib/chans"
)

// crew counts the goroutines of a broker, so that Close can wait for all of them, those included that others of them
// start meanwhile. Once it has ended nobody can be added.
type crew struct {
	ctx    context.Context
	cancel context.CancelCauseFunc

	mu    sync.Mutex // guards everything below
	quiet *sync.Cond
	n     int
	ended bool
}

func newCrew() *crew {
	c := &crew{}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	c.quiet = sync.NewCond(&c.mu)
	return c
}

// context is for work that no request waits for. It ends with Cancel.
func (c *crew) context() context.Context { return c.ctx }

// Cancel asks all background work to stop, with contract.ErrClosed as the cause.
func (c *crew) Cancel() { c.cancel(contract.ErrClosed) }

// Every runs round at each interval until Cancel. Rounds do not overlap.
func (c *crew) Every(interval time.Duration, round func(now time.Time)) {
	c.spawn(func() {
		for now := range chans.Ticks(c.ctx.Done(), interval) {
			round(now)
		}
	})
}

// spawn runs work on a goroutine; false when the crew has ended. It never refuses one of its own.
func (c *crew) spawn(work func()) bool {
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

func (c *crew) leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n--; c.n == 0 {
		c.quiet.Broadcast()
	}
}

// end waits until nobody runs and lets nobody in any more.
func (c *crew) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.n > 0 {
		c.quiet.Wait()
	}
	c.ended = true
}
