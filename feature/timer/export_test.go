package timer

import (
	"context"
	"time"

	"waggle/pg"
)

// Fire fires one batch of due timers.
func (s *Service) Fire(ctx context.Context) error {
	_, err := s.step(ctx, &poller{})
	return err
}

// Leader fires timers with the lower bound that Run keeps.
type Leader struct {
	Service *Service
	poller  poller
}

// Fire fires one batch of due timers.
func (l *Leader) Fire(ctx context.Context) error {
	_, err := l.Service.step(ctx, &l.poller)
	return err
}

// Poll reads due timers, except those of the full queues.
func (l *Leader) Poll(ctx context.Context, full ...pg.QueueName) ([]*Timer, error) {
	due, err := l.poller.next(ctx, l.Service.env.DB, full)
	return due.Timers, err
}

// FireTimers fires timers that were read earlier.
func (s *Service) FireTimers(ctx context.Context, due []*Timer) error {
	_, err := s.fire(ctx, due, 0)
	return err
}

// Step is Fire, and also returns the time until the next poll.
func (s *Service) Step(ctx context.Context) (time.Duration, error) { return s.step(ctx, &poller{}) }

// Bound returns where the next poll would start.
func (l *Leader) Bound(ctx context.Context) (bound time.Time) {
	_ = l.poller.bound.Run(ctx, l.Service.env.DB, func(since time.Time) (time.Time, int, error) {
		bound = since
		return since, 0, context.Canceled
	})
	return bound
}
