package worker

import (
	"context"
	"time"
)

// fullWarningInterval is the least time between two warnings of a pool.
const fullWarningInterval = time.Minute

// warnIfFull is called when a handler begins to wait for a job or flow. If all handlers wait for jobs that only this
// worker can run, nothing moves until their timeouts.
func (s *source) warnIfFull(ctx context.Context) {
	if s.isFullWarningDue(time.Now()) {
		s.Logger.WarnContext(ctx, "a handler waits for a job or flow while all slots are busy, so this worker cannot "+
			"run it; make the rest of the handler a later stage of a flow, or raise Concurrency",
			"concurrency", s.Concurrency)
	}
}

func (s *source) isFullWarningDue(now time.Time) bool {
	p := s.pool
	p.mu.Lock()
	defer p.mu.Unlock()

	isFull := p.running >= p.concurrency || s.running >= s.Concurrency
	if !isFull || now.Sub(p.fullWarnedAt) < fullWarningInterval {
		return false
	}

	p.fullWarnedAt = now
	return true
}
