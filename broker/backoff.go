package broker

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"waggle/pg"
)

// MaxRetryDelay is the longest time a failed message can be withheld.
const MaxRetryDelay = 24 * time.Hour

// retryJitter is the largest fraction added to a computed delay.
const retryJitter = 0.25

// retryDelay is the delay after a message's nth failure. random is in [0, 1).
func (o *Options) retryDelay(failures int, random float64) time.Duration {
	millis := math.Ldexp(float64(o.RetryBackoffMs), failures-1) * (1 + retryJitter*random)
	return time.Duration(min(millis, float64(o.RetryBackoffMaxMs))) * time.Millisecond
}

// decide applies the ack rules with the queue's retry options.
func (o *Options) decide(c cursorState, items []resolved) decision {
	sequential := slices.ContainsFunc(items, func(item resolved) bool { return item.sequential })
	c.countsPerMessage = o.RetryBackoffMs > 0 || sequential
	d := decideAck(c, items, o.RetryLimit, o.keepsLetters())
	d.recount = sequential && d.signalled
	if d.recount {
		d.signal = firstSignal(c, items)
	}
	if d.backOff {
		d.delay = o.retryDelay(d.retry, rand.Float64())
	}
	return d
}

// firstSignal returns the lowest offset after the cursor that has a negative ack.
func firstSignal(c cursorState, items []resolved) int64 {
	first := int64(math.MaxInt64)
	for _, item := range items {
		if item.status != AckCompleted && item.offset > c.committed {
			first = min(first, item.offset)
		}
	}
	return first
}

// scheduleRetry sets the delay before the record at offset is redelivered: the longest that its acks ask for, or else the queue's
// back-off after a failure.
func (d *decision) scheduleRetry(offset int64, status AckStatus, items []resolved) {
	d.backOff = status == AckFailed
	for _, item := range items {
		if item.offset == offset && item.status != AckCompleted && item.delay != nil {
			d.backOff, d.delay = false, min(max(d.delay, *item.delay), MaxRetryDelay)
		}
	}
}

// move queues the decision's changes to the bundle's cursor at the index.
func (d *decision) move(tx *pg.BundleTx, at int) {
	if c := tx.Cursors[at]; d.committed != c.Committed || d.release || d.retry != c.Retry {
		tx.Move(at, d.committed, d.release, d.retry)
	}
	if d.recount {
		tx.RecountAt(at, d.signal)
	}
	if d.delay > 0 {
		tx.Withhold(at, d.delay)
	}
}

// countDecision updates the metrics for a committed decision.
func (b *Broker) countDecision(q *queue, d *decision) {
	if d.bury >= 0 || d.replayBuried {
		b.metrics.deadLetters.Inc()
		q.activity.letters.Add(1)
	}
	if d.delay > 0 {
		b.metrics.retryDelays.Inc()
	}
}
