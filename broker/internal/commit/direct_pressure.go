package commit

import (
	"context"
	"slices"
	"sync"

	"waggle/internal/lib/chans"
)

// A push that waits for an upload keeps memory that all queues share: its request's body, its admission capacity, and
// the requests behind it on a Kafka connection. So a slow upload is given up when any of those runs out.

// pressure holds the functions that report a shortage of such memory.
type pressure struct {
	mu     sync.Mutex // guards checks
	checks []func() bool
}

// WatchMemory ends slow uploads whenever isScarce reports true. Their batches are then written inline.
func (svc *Service) WatchMemory(isScarce func() bool) {
	svc.pressure.mu.Lock()
	defer svc.pressure.mu.Unlock()
	svc.pressure.checks = append(svc.pressure.checks, isScarce)
}

func (p *pressure) isHigh() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.checks, func(isScarce func() bool) bool { return isScarce() })
}

// uploadContext ends when a slow upload keeps other requests waiting, or keeps its own from the spool.
func (svc *Service) uploadContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	svc.tasks.Go(func() {
		for range chans.Ticks(ctx.Done(), svc.timing.SlowUpload) {
			if svc.room.Waiting() || svc.pressure.isHigh() || svc.db.Down() {
				cancel()
			}
		}
	})
	return ctx, cancel
}
