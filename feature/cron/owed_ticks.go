package cron

import (
	"time"

	"waggle/feature/cron/store"
	"waggle/feature/timer"
)

// The jobs of a schedule without overlap share a key, but a suspended job releases that. Such a schedule therefore
// sends no job while an earlier one is unfinished. It owes the tick instead, and stays due for further attempts.

// The time between two attempts is a tenth of the last job's age, within these bounds.
const minRecheck, maxRecheck = 250 * time.Millisecond, 30 * time.Second

// owes reports whether a schedule has put off a tick that is due.
func owes(schedule *Schedule, now time.Time) bool {
	return schedule.Hold.Owed != nil && !schedule.Hold.Owed.After(now)
}

// nextAttempt returns the schedule's NextAt, given its next tick.
func nextAttempt(tick time.Time, schedule *Schedule, now time.Time) *time.Time {
	if schedule.Hold.Owed == nil {
		return orNil(tick)
	}

	delay := minRecheck
	if id := schedule.Fired.LastMessage; id != nil {
		age := now.Sub(time.Unix(id.Time().UnixTime()))
		delay = min(max(age/10, minRecheck), maxRecheck)
	}
	if attempt := now.Add(delay); tick.IsZero() || attempt.Before(tick) {
		return &attempt
	}
	return &tick
}

// advanceSerial is advance for a schedule without overlap. It fires at most one tick. Of the others, it owes all or the
// newest, as it would catch up.
func (s *Service) advanceSerial(
	schedule *Schedule, now time.Time, last progress,
) (timers []*timer.Timer, skipped bool) {
	e, isValid := s.expressionOf(schedule)
	if !isValid {
		return nil, false
	}

	var tick time.Time
	owed, keepsAll := owes(schedule, now), schedule.CatchUp == "all"
	limit := max(catchUpTicks[schedule.CatchUp], 1)
	if owed && keepsAll {
		tick = *schedule.Hold.Owed
	} else if due := s.dueTicks(e, schedule, now, limit); len(due) > 0 {
		tick = due[0]
	}
	skipped = owed && tick.After(*schedule.Hold.Owed)

	switch {
	case tick.IsZero():
	case last == finished:
		timers = fire(schedule, []time.Time{tick})
		tick = e.next(tick)
	case last == unstarted && !owed && !keepsAll:
		tick, skipped = time.Time{}, true
	}

	schedule.Hold = store.Hold{}
	if !tick.After(now) {
		schedule.Hold.Owed = orNil(tick)
	}
	schedule.NextAt = nextAttempt(e.next(now), schedule, now)
	return timers, skipped
}
