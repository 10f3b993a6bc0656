package timer

import "context"

// Fire fires one batch of due timers.
func (s *Service) Fire(ctx context.Context) error {
	_, err := s.step(ctx)
	return err
}
