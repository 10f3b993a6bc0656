package cli

import (
	"fmt"
	"math"
	"regexp"
	"strconv"
	"time"

	"waggle/client"
)

const maxTimerBatch, maxTimerDelay = 256, 90 * 24 * time.Hour

// delays reports whether the flags ask for a delayed delivery.
func (c *PushCmd) delays() bool {
	return c.Delay > 0 || c.At != "" || c.DelayBy != "" || c.AtBy != ""
}

// applyDelay sets the time that --delay or --at gives to all items.
func (c *PushCmd) applyDelay(template *client.Item) error {
	at, valid := parseDate(c.At)
	switch {
	case c.Delay < 0:
		return usageError("--delay must not be negative")
	case c.Delay > maxTimerDelay || valid && time.Until(at) > maxTimerDelay:
		return usageError("--delay and --at can be at most 90 days ahead; use `waggle schedule put` for a later date")
	case c.At != "" && !valid:
		const examples = "'2031-04-05 06:07' (UTC) or 2031-04-05T06:07:08+02:00"
		return usageError("--at %q is not a time; write it as %s", c.At, examples)
	}

	template.Delay = c.Delay
	if valid {
		template.DeliverAt = at
	}
	return nil
}

// delayOf reads the delay of a line from a field in milliseconds. It is at least a millisecond, so that every line
// becomes a timer.
func delayOf(text []byte, field string) (time.Duration, error) {
	value, err := fieldOf(text, "delay", field)
	if err != nil {
		return 0, err
	}

	millis, err := strconv.ParseFloat(value, 64)
	if err != nil || math.IsNaN(millis) || millis < 0 || millis > float64(maxTimerDelay.Milliseconds()) {
		return 0, fmt.Errorf("delay field %q must be a number of milliseconds, from 0 to 90 days", field)
	}
	return time.Duration(max(math.Ceil(millis), 1)) * time.Millisecond, nil
}

// thousandsPoint matches a number whose point separates thousands in many countries.
var thousandsPoint = regexp.MustCompile(`^[1-9][0-9]{0,2}\.[0-9]{3}$`)

// noteAmbiguousDelay reports the first delay that its writer may have meant to be a thousand times as long.
func (p *pipeline) noteAmbiguousDelay(text []byte, delay time.Duration) {
	if p.notice == nil || delay > time.Second {
		return
	}

	value, err := fieldOf(text, "delay", p.delayBy)
	if err == nil && thousandsPoint.MatchString(value) {
		p.notice(fmt.Sprintf("reading the delay %s as %v; if the point separates thousands, remove it", value, delay))
		p.notice = nil
	}
}

// deliveryTimeOf reads the delivery time of a line from a field.
func deliveryTimeOf(text []byte, field string) (time.Time, error) {
	value, err := fieldOf(text, "time", field)
	if err != nil {
		return time.Time{}, err
	}

	at, valid := parseDate(value)
	if !valid || time.Until(at) > maxTimerDelay {
		const format = "time field %q must be a time such as 2031-04-05T06:07:08Z, at most 90 days ahead"
		return time.Time{}, fmt.Errorf(format, field)
	}
	return at, nil
}
