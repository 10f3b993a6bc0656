package broker

import (
	"waggle/broker/internal/ackrule"
	"waggle/pg"
)

const (
	errPool         = "pool"
	errNotOwned     = "partition not owned by tenant"
	errNoConsumer   = "consumer not found"
	errLease        = "invalid or expired lease"
	errBelow        = ackrule.AlreadyCommitted
	errUnresolvable = ackrule.Unresolvable
	errAckFlush     = "ack flush failed; lease will expire and redeliver"
)

// at returns the item as the ack rules take it.
func (item *AckItem) at(offset int64) ackrule.Item {
	return ackrule.Item{
		Offset: offset, Status: ackrule.Status(item.Status), Err: item.Error,
		Delay: item.Delay, PreferQueueBackoff: item.PreferQueueBackoff, Sequential: item.Sequential,
	}
}

// applyDecision queues the decision's changes to the bundle's cursor at the index.
func applyDecision(d *ackrule.Decision, tx *pg.BundleTx, at int) {
	if c := tx.Cursors[at]; d.Committed != c.Committed || d.Release || d.Retry != c.Retry {
		tx.Move(at, d.Committed, d.Release, d.Retry)
	}
	if d.Recount {
		tx.RecountAt(at, d.Signal)
	}
	if d.Delay > 0 {
		tx.Withhold(at, d.Delay)
	}
}

// countDecision updates the metrics for a committed decision.
func (b *Broker) countDecision(q *queue, d *ackrule.Decision) {
	if d.Bury >= 0 || d.ReplayBuried {
		b.metrics.deadLetters.Inc()
		q.activity.letters.Add(1)
	}
	if d.Delay > 0 {
		b.metrics.retryDelays.Inc()
	}
}
