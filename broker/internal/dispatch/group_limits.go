package dispatch

import (
	"time"

	"waggle/broker/internal/catalog"
	"waggle/pg"
)

// Groups with partition delivery are paused and rate-limited here. Their limits are part of the queue's options, whose
// version every claim checks. A rate-limited claim is sized by a recent reading of the group's token bucket, charged to
// the bucket before its response, and given back if other brokers were faster.

func (s *ReadySet) limit() catalog.GroupLimit { return s.queue.GroupLimit(s.key.group) }

func (s *ReadySet) paused() bool { return s.queue.Options.Paused || s.limit().Paused }

// throttle is a ready set's estimate of its group's token bucket. It is guarded by Dispatcher.mu.
type throttle struct {
	// allowance is how many messages may still be claimed without another reading.
	allowance int
	reading   bool
	readAt    time.Time
	// emptyUntil is when the bucket will have a token again.
	emptyUntil time.Time
}

// reset discards the estimate.
func (t *throttle) reset() {
	t.allowance = 0
	t.readAt = time.Time{}
	t.emptyUntil = time.Time{}
}

// awaitsRate reports whether the call should wait for a reading before it ends empty.
func (s *ReadySet) awaitsRate(c *Call) bool {
	if !s.throttle.reading {
		return false
	}
	if !c.req.Pinned {
		return s.ready.Len()+s.suspects.Len() > 0
	}

	for e := range s.due {
		if c.takes(e) {
			return true
		}
	}
	return false
}

// refund returns the part of a claim's allowance that it has not used.
func (t *throttle) refund(c *Call, answers []pg.Claiming) {
	if c.allowance == 0 || !c.allowedAt.Equal(t.readAt) {
		return
	}

	unused := int64(c.allowance)
	for i := range answers {
		if answers[i].Outcome == pg.Claimed {
			unused -= answers[i].Last - answers[i].First + 1
		}
	}
	t.allowance += int(max(unused, 0))
}

// admit reports whether a claim may be made for the call, and limits its size. It is called with mu held.
func (d *Dispatcher) admit(s *ReadySet, c *Call) bool {
	c.allowance = 0
	if s.limit().RatePerSecond == 0 {
		return true
	}

	t := &s.throttle
	if t.allowance > 0 {
		c.allowance = min(t.allowance, c.req.Batch)
		c.allowedAt = t.readAt
		t.allowance -= c.allowance
		return true
	}

	if !t.reading && !time.Now().Before(t.emptyUntil) {
		gap := d.timing.RateReadGap - time.Since(t.readAt)
		t.reading = d.tasks.Go(func() { d.readRate(s, gap) })
	}
	return false
}
