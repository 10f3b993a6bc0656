package cron

import (
	"errors"
	"fmt"
	"strings"
	"time"
	_ "time/tzdata" // the container image has no zone files
)

const maxExpressionBytes = 256

// expression computes the ticks of a schedule. The fields match at a fixed UTC offset; clock changes are handled here.
type expression struct {
	fields fields
	zone   *time.Location
	// every replaces fields for @every.
	every time.Duration
	// stepsDays is set if a day field begins with a star and a step.
	stepsDays bool
}

func parse(text, timezone string) (e expression, err error) {
	if e.zone, err = time.LoadLocation(timezone); err != nil || strings.HasPrefix(strings.ToLower(timezone), "local") {
		return e, fmt.Errorf("timezone %.64q is unknown; use an IANA name such as Europe/Berlin", timezone)
	}
	words := strings.Fields(text)
	switch {
	case len(text) > maxExpressionBytes:
		return e, fmt.Errorf("cron is longer than %d bytes", maxExpressionBytes)
	case strings.Contains(text, "TZ="):
		return e, errors.New("cron must not contain a time zone; use the timezone field")
	case len(words) == 2 && words[0] == "@every":
		e.every, err = time.ParseDuration(words[1])
		if err != nil || e.every < time.Second || e.every%time.Second != 0 {
			return e, errors.New("cron: @every needs whole seconds, at least one, such as 30s or 1h30m")
		}
		return e, nil
	case len(words) == weekdayField+1:
		e.stepsDays = hasSteppedStar(words[dayField]) || hasSteppedStar(words[weekdayField])
	}

	if e.fields, err = parseFields(words); err != nil {
		return e, err
	}
	if e.fields.next(time.Unix(0, 0).UTC()).IsZero() {
		return e, fmt.Errorf("cron %q matches no date", text)
	}
	return e, nil
}

func hasSteppedStar(field string) bool { return startsWithStar(field) && strings.Contains(field, "/") }

// correct returns the first tick from a stored one on. Release 0.3.0 let either day field match when one was a star
// with a step, so it has stored times that are no ticks.
func (e expression) correct(stored time.Time) time.Time {
	if !e.stepsDays {
		return stored
	}
	return e.next(stored.Add(-time.Second))
}

// next returns the first tick after t, or the zero time if there is none. An expression for every hour follows
// elapsed time. Any other fires once for each local time: at the clock change if that skips it, and at its first occurrence if it repeats.
func (e expression) next(t time.Time) time.Time {
	if seconds := int64(e.every / time.Second); seconds > 0 {
		return time.Unix((t.Unix()/seconds+1)*seconds, 0).UTC()
	}
	fixed := !e.fields.matchesEveryHour()
	for period := t.In(e.zone); ; {
		start, end := period.ZoneBounds()
		if !end.IsZero() && !end.After(period) { // ZoneBounds ends leap years a day early where it extrapolates a rule
			end = period.Add(24 * time.Hour)
		}
		if repeatsUntil := start.Add(-shiftAt(start)); fixed && t.Before(repeatsUntil) {
			t = repeatsUntil.Add(-time.Second)
		}
		tick := e.fields.next(t.In(time.FixedZone(period.Zone())))
		switch {
		case end.IsZero() || tick.Before(end):
			return tick.UTC()
		case fixed && tick.Before(end.Add(shiftAt(end))):
			return end.UTC()
		}
		period, t = end, end.Add(-time.Second)
	}
}

// shiftAt returns how far clocks are put forward at t.
func shiftAt(t time.Time) time.Duration {
	_, before := t.Add(-time.Second).Zone()
	_, after := t.Zone()
	return time.Duration(after-before) * time.Second
}

// latest returns the last n ticks from the tick first up to now. It looks back in growing windows, so that a long outage costs little.
func (e expression) latest(first, now time.Time, n int) []time.Time {
	for window := time.Minute; ; window *= 2 {
		tick, whole := first, window >= min(now.Sub(first), 100*365*24*time.Hour)
		if !whole {
			tick = e.next(now.Add(-window))
		}
		var ticks []time.Time
		for ; !tick.IsZero() && !tick.After(now); tick = e.next(tick) {
			ticks = append(ticks, tick)
		}
		if whole || len(ticks) >= n {
			return ticks[max(len(ticks)-n, 0):]
		}
	}
}
