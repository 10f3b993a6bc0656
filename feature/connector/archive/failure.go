package archive

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature/connector/archive/store"
	"waggle/internal/lib/retry"
)

// partitionDelay separates the attempts of a partition that fails for a reason of its own.
const partitionDelay = 5 * time.Second

var uploadBackoff = retry.Policy{Initial: 250 * time.Millisecond, Max: 30 * time.Second, Jitter: 0.2}

// failed shows an attempt's error, and returns how long its partition should wait. A failed upload delays all
// partitions, so an outage costs a few requests for each delay however many partitions wait.
func (a *Archiver) failed(p store.Partition, err error) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()

	a.stalled = &p
	if _, isUpload := errors.AsType[uploadError](err); !isUpload {
		a.Problem(fmt.Errorf("partition %.200q: %w", p.Name, err))
		return partitionDelay
	}

	a.Problem(err)
	if now := time.Now(); now.After(a.resumeAt) { // concurrent failures count once
		a.resumeAt = now.Add(a.delays.Next())
	}
	return time.Until(a.resumeAt)
}

// uploaded resets the back-off.
func (a *Archiver) uploaded() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.delays.Reset()
}

// awaitBackoff returns when uploads may be tried again.
func (a *Archiver) awaitBackoff(ctx context.Context) error {
	a.mu.Lock()
	delay := time.Until(a.resumeAt)
	a.mu.Unlock()

	if delay <= 0 {
		return ctx.Err()
	}
	return retry.Sleep(ctx, delay)
}

// clearRecovered clears the error once its partition has advanced, on whichever broker.
func (a *Archiver) clearRecovered(ctx context.Context) error {
	a.mu.Lock()
	p := a.stalled
	a.mu.Unlock()
	if p == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	stalled, err := store.Stalled(ctx, a.Env.DB.General(), a.Group, *p)
	if err != nil || stalled {
		return err
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.stalled == p {
		a.stalled = nil
		a.Problem(nil)
	}
	return nil
}
