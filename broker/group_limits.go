package broker

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"time"

	"waggle/broker/internal/delivery"
	"waggle/pg"
)

// Groups with partition delivery are paused and rate-limited here. Their limits are part of the queue's options, whose
// version every claim checks. A rate-limited claim is sized by a recent reading of the group's token bucket, charged to
// the bucket before its response, and given back if other brokers were faster.

// rateReadGap is the least time between two readings of a group's token bucket.
const rateReadGap = 20 * time.Millisecond

// errOverRate restarts a pop whose claim exceeded the rate limit.
var errOverRate = errors.New("the claim exceeded the group's rate limit")

// groupLimit is an entry of the groupLimits member of a queue's stored options.
type groupLimit struct {
	Paused        bool    `json:"paused"`
	RatePerSecond float64 `json:"ratePerSecond"`
	// Filter is a digest of the group's topics and filter, or empty if it has neither.
	Filter string `json:"filter"`
	// Replays says that the group may have pending replays.
	Replays bool `json:"replays"`
}

func parseGroupLimits(options []byte) map[int64]groupLimit {
	if !bytes.Contains(options, []byte(`"groupLimits"`)) {
		return nil
	}

	var stored struct {
		Limits map[int64]groupLimit `json:"groupLimits"`
	}
	_ = json.Unmarshal(options, &stored) // the catalog reports unreadable options
	return stored.Limits
}

func (s *readySet) limit() groupLimit { return s.queue.groupLimits[s.key.group] }

func (s *readySet) paused() bool { return s.queue.options.Paused || s.limit().Paused }

// throttle is a ready set's estimate of its group's token bucket. It is guarded by watch.mu.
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
func (s *readySet) awaitsRate(c *popCall) bool {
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
func (t *throttle) refund(c *popCall, answers []pg.Claiming) {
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
func (w *watch) admit(s *readySet, c *popCall) bool {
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
		gap := rateReadGap - time.Since(t.readAt)
		t.reading = w.b.spawn(func() { w.readRate(s, gap) })
	}
	return false
}

// chargeRate charges a claim to its group's rate limit, if there is one.
func (b *Broker) chargeRate(ctx context.Context, job *claimJob, answer *PopAnswer) error {
	group := job.set.key.group
	if job.queue.groupLimits[group].RatePerSecond == 0 || answer.empty() {
		return nil
	}

	messages := 0
	for i := range answer.Parts {
		messages += len(answer.Parts[i].Messages)
	}

	ctx, cancel := context.WithTimeout(ctx, dbTimeout)
	defer cancel()
	var allowed bool
	err := b.inTurn(ctx, job.queue.activity, func() (err error) {
		allowed, err = delivery.TakeRate(ctx, b.db, group, messages)
		return err
	})
	switch {
	case errors.Is(err, pg.ErrNoGroup):
		return errAgain
	case err != nil:
		return unreachable(err)
	case allowed:
		return nil
	}

	b.watch.overRate(job.set)
	return errOverRate
}
