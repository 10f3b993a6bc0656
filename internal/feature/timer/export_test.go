package timer

import (
	"context"
	"time"
)

// Fire fires one batch of due timers.
func (s *Service) Fire(ctx context.Context) error {
	_, err := s.step(ctx)
	return err
}

// FireTimers fires timers that were read earlier.
func (s *Service) FireTimers(ctx context.Context, due []*Timer) error {
	_, err := s.fire(ctx, due, 0)
	return err
}

// Step is Fire, and also returns the time until the next poll.
func (s *Service) Step(ctx context.Context) (time.Duration, error) { return s.step(ctx) }
