package cron

import (
	"context"
	"errors"

	"github.com/google/uuid"

	"waggle/feature/timer"
)

// Preview makes the checks of Put, and stores nothing. The tenant must have room for that many new schedules.
func (s *Service) Preview(ctx context.Context, tenant uuid.UUID, d Definition, created int64) error {
	if _, err := d.check(); err != nil {
		return err
	}

	err := s.timers.Check(ctx, tenant, &d.Message)
	if err != nil && (!errors.Is(err, timer.ErrDisabled) || !d.Paused) {
		return err
	}

	room, err := s.gate.Room(ctx, tenant, int(created))
	if err == nil && room < created {
		return errQuota
	}
	return err
}
