package cron

import (
	"context"
	"time"

	"waggle/feature/cron/store"
	"waggle/feature/lowerbound"
	"waggle/pg"
)

// poller finds the next tick without reading the dead rows that earlier ticks have left. It belongs to one goroutine.
// A writer either keeps a schedule's next tick or sets it to a future time, as the bound requires.
type poller struct {
	bound lowerbound.Bound
	// earliest is the result of the last poll. That tick may still be waiting.
	earliest time.Time
}

// next returns the earliest tick, and the time until it. It looks two seconds ahead.
func (p *poller) next(ctx context.Context, db *pg.DB) (tick time.Time, wait time.Duration, err error) {
	err = p.bound.Run(ctx, db, func(since time.Time) (time.Time, int, error) {
		next, err := store.Next(ctx, db, lowerbound.Earlier(since, p.earliest))
		if err != nil {
			return time.Time{}, 0, err
		}

		p.earliest = next.At
		wait = next.At.Sub(next.Now)
		if wait > 0 {
			return next.Now, 0, nil
		}
		return next.Now, 1, nil
	})
	return p.earliest, wait, err
}
