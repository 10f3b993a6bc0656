package cron

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/feature/cron/store"
	"waggle/pg"
)

// A tick that cannot fire stays stored as a timer. Such ticks do not count toward the tenant's timer quota, so they
// have a bound of their own.

// prune removes the failed ticks that the locked schedules no longer keep, and returns their number. A schedule keeps
// as many dead ticks as it would catch up, and at least one, which holds the error.
func prune(ctx context.Context, tx pg.Tx, schedules []*Schedule) (int64, error) {
	retentions := make([]store.Retention, len(schedules))
	for i, schedule := range schedules {
		retentions[i] = store.Retention{Schedule: schedule, Dead: max(catchUpTicks[schedule.CatchUp], 1)}
	}
	return store.Prune(ctx, tx, retentions, maxCatchUp)
}

// describe fills in why a tenant's schedules do not fire and their manual runs, and corrects their next ticks.
func (s *Service) describe(ctx context.Context, tenant uuid.UUID, schedules ...*Schedule) error {
	names := make([]string, len(schedules))
	byName := make(map[string]*Schedule, len(schedules))
	for i, schedule := range schedules {
		names[i], byName[schedule.Name] = schedule.Name, schedule
	}

	if err := store.ReadHolds(ctx, s.env.DB, schedules); err != nil {
		return err
	}
	failures, err := store.Failures(ctx, s.env.DB, tenant, names)
	if err != nil {
		return err
	}
	for _, failure := range failures {
		schedule := byName[failure.Schedule]
		schedule.FailedTicks, schedule.LastError = failure.Ticks, failure.LastError
	}

	runs, err := store.ManualRuns(ctx, s.env.DB, tenant, names)
	if err != nil {
		return err
	}
	for _, run := range runs {
		byName[run.Schedule].LastManualAt = &run.At
	}

	for _, schedule := range schedules {
		e, err := parse(schedule.Cron, schedule.Timezone)
		if err != nil {
			schedule.LastError = err.Error()
		} else if schedule.NextAt != nil && schedule.Hold.Owed != nil { // NextAt may be only an attempt
			schedule.NextAt = new(e.next(schedule.NextAt.Add(-time.Microsecond)))
		} else if schedule.NextAt != nil {
			schedule.NextAt = new(e.correct(*schedule.NextAt))
		}
	}
	return nil
}
