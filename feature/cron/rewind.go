package cron

import (
	"context"
	"time"

	"waggle/feature/cron/store"
	"waggle/pg"
)

// maxRepeat is the largest step back after which a schedule for fixed times of day does not repeat its ticks.
const maxRepeat = 24 * time.Hour

// Rewind brings forward the next ticks that were computed before the database's clock was set back. corrects says that
// the clock had been ahead: ticks that fired then were early, and fire again at their time.
func (s *Service) Rewind(ctx context.Context, corrects bool) error {
	for after := new(Schedule); after != nil; {
		var last *Schedule
		err := s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
			page, err := store.LockPage(ctx, tx.Tx(), after)
			if err != nil {
				return err
			}
			if err := store.LoadFired(ctx, s.env.DB, tx.Tx(), page); err != nil {
				return err
			}

			last = nil
			for _, schedule := range page {
				if rewind(schedule, tx.Clock.Server, corrects) {
					store.Advance(s.env.DB, tx, schedule)
				}
				last = schedule
			}
			return nil
		})
		if err != nil {
			return err
		}
		after = last
	}
	s.Loop.Wake()
	return nil
}

// rewind reports whether it has changed the schedule, which must not be paused.
func rewind(schedule *Schedule, now time.Time, corrects bool) bool {
	e, err := parse(schedule.Cron, schedule.Timezone)
	if err != nil {
		return false // its next tick pauses it
	}

	last := schedule.LastAt
	if corrects && last != nil && last.After(now) {
		last = nil
	}
	next := e.resume(now, last)
	if next.IsZero() || !next.Before(*schedule.NextAt) {
		return false
	}
	schedule.NextAt, schedule.LastAt = &next, last
	return true
}

// resume returns the first tick after now, for a schedule whose last tick may lie in the future because the clock was
// set back. As when daylight saving time ends, an expression for every hour follows elapsed time, and any other does
// not fire twice for one time.
func (e expression) resume(now time.Time, last *time.Time) time.Time {
	if last == nil || !last.After(now) {
		return e.next(now)
	}

	fixed := e.every == 0 && !e.fields.matchesEveryHour()
	if fixed && last.Sub(now) < maxRepeat || e.next(now).Equal(*last) {
		return e.next(*last)
	}
	return e.next(now)
}
