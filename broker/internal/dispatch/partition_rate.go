package dispatch

import (
	"errors"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// A rate-limited claim is sized by a recent reading of the group's token bucket. The pop charges it to the bucket
// before its response, and gives it back if other brokers were faster.

// rateEstimate is what a set knows of its group's token bucket.
type rateEstimate struct {
	// allowance is how many messages may still be claimed by the reading at readAt.
	allowance int
	readAt    time.Time
	// emptyUntil is when the bucket will have a token again.
	emptyUntil time.Time
	isReading  bool
}

// allowance is the share of a reading that one claim gets. The zero value sets no limit.
type allowance struct {
	messages int
	readAt   time.Time
}

func (r *rateEstimate) reset() { *r = rateEstimate{isReading: r.isReading} }

// refund takes back what a claim has not used, unless there has been a new reading.
func (r *rateEstimate) refund(granted allowance, results []pg.Claiming) {
	if granted.messages == 0 || !granted.readAt.Equal(r.readAt) {
		return
	}

	unused := int64(granted.messages)
	for i := range results {
		if results[i].Outcome == pg.Claimed {
			unused -= results[i].Last - results[i].First + 1
		}
	}
	r.allowance += int(max(unused, 0))
}

// allow reports whether the rate limit lets the call make a claim, and limits the size of that.
func (m *partitionMode) allow(c *Call) bool {
	c.partition.allowance = allowance{}
	if m.limit().RatePerSecond == 0 {
		return true
	}

	r := &m.rate
	if r.allowance > 0 {
		c.partition.allowance = allowance{messages: min(r.allowance, c.req.Batch), readAt: r.readAt}
		r.allowance -= c.partition.allowance.messages
		return true
	}

	if !r.isReading && !time.Now().Before(r.emptyUntil) {
		delay := m.d.timing.RateReadGap - time.Since(r.readAt)
		r.isReading = m.d.tasks.Go(func() { m.readRate(delay) })
	}
	return false
}

// readRate takes the lock itself.
func (m *partitionMode) readRate(delay time.Duration) {
	d, s := m.d, m.set
	ctx, cancel := s.background(d.timing.Database)
	defer cancel()
	_ = retry.Sleep(ctx, delay) // the read reports a cancellation

	began := time.Now()
	bucket, err := delivery.PeekRate(ctx, d.db, s.key.group)
	if err != nil {
		bucket.Wait = d.timing.FailureRetry
	}

	s.update(func() {
		if errors.Is(err, pg.ErrNoGroup) {
			s.drop(contract.ErrGone)
		}
		m.rate = rateEstimate{allowance: bucket.Messages, readAt: began, emptyUntil: time.Now().Add(bucket.Wait)}
		if bucket.Wait > 0 {
			d.after(bucket.Wait, s.dispatch)
		}
	})
}

// awaitsRate reports whether a reading is under way that may let the call take a partition.
func (m *partitionMode) awaitsRate(c *Call) bool {
	if !m.rate.isReading {
		return false
	}
	if !c.req.Pinned {
		return m.set.partitions.Offers() > 0
	}

	for e := range m.set.partitions.Wanted() {
		if c.accepts(e) {
			return true
		}
	}
	return false
}
