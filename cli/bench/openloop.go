package bench

import (
	"context"
	"sync/atomic"
	"time"
)

// pace plans the requests of an open loop at a fixed rate. Workers take the next moment each; one that comes too late, because
// all were busy, still counts from the moment that was planned. A nil pace is a closed loop: every moment is now.
type pace struct {
	begin time.Time
	every time.Duration
	next  atomic.Int64
}

func newPace(begin time.Time, perSecond float64) *pace {
	return &pace{begin: begin, every: time.Duration(float64(time.Second) / perSecond)}
}

// take waits for the next planned moment; false says that the context or the time ended first.
func (p *pace) take(ctx context.Context, end time.Time) (planned time.Time, ok bool) {
	if p == nil {
		now := time.Now()
		return now, now.Before(end)
	}
	planned = p.begin.Add(time.Duration(p.next.Add(1)-1) * p.every)
	if !planned.Before(end) {
		return planned, false
	}
	if time.Until(planned) <= 0 {
		return planned, ctx.Err() == nil
	}
	return planned, sleepUntil(ctx, planned)
}
