package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"waggle/client"
)

// queuePosition is the value of seek --to and pop --from. At most one field is set.
type queuePosition struct {
	beginning, end bool
	at             time.Time
	age            time.Duration
}

func parsePosition(flag, text string) (queuePosition, error) {
	trimmed := strings.TrimSpace(text)
	switch strings.ToLower(trimmed) {
	case "beginning", "all", "earliest", "start":
		return queuePosition{beginning: true}, nil
	case "end", "new", "latest", "now":
		return queuePosition{end: true}, nil
	}
	if at, ok := parseDate(trimmed); ok {
		return queuePosition{at: at}, nil
	}
	if age, err := readDuration(strings.TrimSuffix(trimmed, " ago")); err == nil && age > 0 {
		return queuePosition{age: age}, nil
	}
	return queuePosition{}, usageError(
		"%s %q: must be beginning, end, a date such as 2031-04-05 or 2031-04-05T06:07:08Z, or an age such as 2h or 7d", flag, text,
	)
}

// localTime returns the date, or the start of the age by this machine's clock. It is zero for other positions.
func (p queuePosition) localTime() time.Time {
	if p.age > 0 {
		return time.Now().Add(-p.age)
	}
	return p.at
}

// parseDate reads ISO 8601 dates, including the form that psql prints. The default zone is UTC.
func parseDate(text string) (time.Time, bool) {
	text = strings.ToUpper(text)
	for _, clock := range []string{"T15:04:05", " 15:04:05", "T15:04", " 15:04"} {
		for _, zone := range []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC", ""} {
			if at, err := time.Parse(time.DateOnly+clock+zone, text); err == nil {
				return at, true
			}
		}
	}
	at, err := time.Parse(time.DateOnly, text)
	return at, err == nil
}

// resolve returns the position as a time, or nil for the end. Message times come from the database, so an age counts back from
// the database time in state. Without one (no permission, no queue, an older broker) it uses the broker's clock.
func (p queuePosition) resolve(ctx context.Context, cl *client.Client, state *client.Delivery) (*time.Time, error) {
	switch {
	case p.end:
		return nil, nil
	case p.beginning:
		return new(time.Unix(0, 0)), nil
	case p.age == 0:
		return &p.at, nil
	case state != nil && !state.At.IsZero():
		return new(state.At.Add(-p.age)), nil
	}
	now, err := cl.Admin().Clock(ctx)
	if err != nil {
		return nil, fmt.Errorf("get the broker's time: %w", err)
	}
	return new(now.Add(-p.age)), nil
}
