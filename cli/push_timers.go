package cli

import (
	"context"
	"errors"
	"time"

	"waggle/client"
)

const maxTimerBatch, maxTimerDelay = 256, 90 * 24 * time.Hour

var errTimersUnknown = errors.New("some timers may have been scheduled; resume before they are due, or they are delivered twice")

// timerPusher schedules items instead of pushing them. The timer key is the transaction ID, so a rerun replaces pending timers.
type timerPusher struct {
	client *client.Client
	delay  time.Duration
	at     time.Time
}

// timers returns nil without --delay and --at.
func (c *PushCmd) timers(cl *client.Client) (*timerPusher, error) {
	at, valid := parseDate(c.At)
	switch {
	case c.Delay < 0:
		return nil, usageError("--delay must not be negative")
	case c.Delay > maxTimerDelay || valid && time.Until(at) > maxTimerDelay:
		return nil, usageError("--delay and --at can be at most 90 days ahead; use `waggle schedule put` for a later date")
	case c.Delay > 0:
		return &timerPusher{client: cl, delay: c.Delay}, nil
	case c.At == "":
		return nil, nil
	case !valid:
		return nil, usageError("--at %q is not a time; write it as '2031-04-05 06:07' (UTC) or 2031-04-05T06:07:08+02:00", c.At)
	}
	return &timerPusher{client: cl, at: at}, nil
}

func (p *timerPusher) Push(ctx context.Context, items []client.Item) ([]client.PushResult, error) {
	operations := make([]client.TimerOp, len(items))
	for i, item := range items {
		if p.delay > 0 {
			operations[i] = client.TimerAfter("", p.delay, item)
		} else {
			operations[i] = client.TimerAt("", p.at, item)
		}
	}
	scheduled, err := p.client.Timers(ctx, operations...)
	if errors.Is(err, client.ErrOutcomeUnknown) {
		return nil, errors.Join(errTimersUnknown, err)
	}
	results := make([]client.PushResult, len(scheduled))
	for i, r := range scheduled {
		if results[i].Status = client.Queued; r.Status == "rescheduled" {
			results[i].Status = client.Duplicate
		}
	}
	return results, err
}
