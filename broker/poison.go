package broker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"waggle/broker/internal/ackrule"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// The deliveryLimit option is enforced between a claim and its response, while the claim's lease keeps other pops away. First
// deliveries skip all of this.

// errOnlyPoison restarts a pop whose claim yielded only messages that are now dead letters.
var errOnlyPoison = errors.New("all claimed messages were dead-lettered")

// verdict is what happens to a redelivery.
type verdict uint8

const (
	deliverBatch verdict = iota
	deliverAlone
	deadLetter
)

// judgeRedelivery returns the verdict for a claim, the new isolation state and the delivery number of the first record.
func judgeRedelivery(state pg.Isolation, c *pg.Claiming, limit int) (verdict, pg.Isolation, int) {
	delivered := c.Attempt - 1
	switch {
	case c.First > state.To && !c.AfterExpiry:
		return deliverBatch, state, c.Attempt
	case c.First > state.To:
		// The cursor's count may include deliveries of earlier records, so counting restarts with the expired one.
		return deliverAlone, pg.Isolation{To: c.Repeated, Offset: c.First, Attempts: 1}, 2
	case c.First != state.Offset: // the previous record's single deliveries do not count for this one
		state.Offset = c.First
		return deliverAlone, state, state.Attempts + 1
	case c.AfterExpiry && delivered >= limit:
		return deadLetter, state, delivered
	}
	return deliverAlone, state, c.Attempt
}

// limitDeliveries edits the claims in place. An isolated message is the only one in its response, across all partitions: otherwise
// one crash would count against several messages.
func (b *Broker) limitDeliveries(ctx context.Context, j *claimJob, claims []pg.Claiming, parts []claimedPart) error {
	if j.queue.options.DeliveryLimit == 0 || j.call.req.AutoAck {
		return nil
	}
	alone, left := -1, 0
	for i := range claims {
		c := &claims[i]
		// An expiry is reported once, so it must be recorded even if this response will not include the partition.
		if c.Outcome == pg.Claimed && c.First <= c.Repeated && (alone < 0 || c.AfterExpiry) {
			v, err := b.reviewRedelivery(ctx, j, j.entries[i].partition, c, &parts[i])
			if err != nil {
				return b.reviewFailed(j.queue, err)
			}
			if v == deliverAlone && alone < 0 {
				alone = i
			}
		}
		if c.Outcome == pg.Claimed {
			left++
		}
	}
	if left == 0 {
		return errOnlyPoison
	}
	if alone < 0 {
		return nil
	}
	b.metrics.isolated.Inc()
	return b.keepOnly(ctx, j, claims, alone)
}

// reviewFailed returns the pop's error, or nil if it can go on without the limit.
func (b *Broker) reviewFailed(q *queue, err error) error {
	switch {
	case errors.Is(err, errStaleLease), errors.Is(err, pg.ErrNoCursor):
		return errAgain
	case !errors.Is(err, pg.ErrNotFinalized):
		return unreachable(err)
	}
	if b.alarms.due(alarm{q.queueKey, "WG0430"}, time.Now()) {
		b.log.Warn("deliveryLimit is not enforced", zap.String("code", "WG0430"), zap.String("queue", q.name), zap.Error(err))
	}
	return nil
}

// reviewRedelivery decides and stores the verdict under the cursor's lock, then applies it to the claim.
func (b *Broker) reviewRedelivery(
	ctx context.Context, j *claimJob, p *partition, c *pg.Claiming, part *claimedPart,
) (v verdict, err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbTimeout)
	defer cancel()
	set := &ackSet{group: j.set.name, queue: j.queue, partition: p, source: &letterSource{claimed: part.segments}}
	var cursor pg.Cursor
	var attempt int
	var d ackrule.Decision
	err = b.lockCursor(ctx, j.queue, p, j.set.name, func(tx *pg.AckTx) error {
		if cursor = tx.Cursor; cursor.Lease != j.claims[0].Lease {
			return errStaleLease
		}
		state, err := tx.Isolation()
		if err != nil {
			return err
		}
		if v, state, attempt = judgeRedelivery(state, c, j.queue.options.DeliveryLimit); v == deliverBatch {
			return nil
		}
		if err := tx.Isolate(state, attempt, c.Repeated); err != nil || v == deliverAlone {
			return err
		}
		d = ackrule.Decision{
			Committed: c.First, Bury: c.First, Release: true, Signalled: true,
			Cause: fmt.Sprintf("Delivery limit reached: lease expired on delivery %d", attempt),
		}
		if err := b.bury(ctx, tx, set, j.set.name, &d); err != nil {
			return err
		}
		return tx.Write(d.Committed, true, 0)
	})
	switch {
	case err != nil:
	case v == deliverAlone:
		c.Last, c.Attempt = c.First, attempt
	case v == deadLetter:
		c.Outcome = pg.Empty
		b.metrics.poisoned.Inc()
		b.tally.Add(j.queue.group(j.set.name), tally.Counts{Failed: 1})
		b.touched.add(p.id)
		b.finishSlow(set, cursor, d, nil)
	}
	return v, err
}

// keepOnly returns every claim except one.
func (b *Broker) keepOnly(ctx context.Context, j *claimJob, claims []pg.Claiming, keep int) error {
	var others []pg.Claiming
	for i, c := range claims {
		if i != keep && c.Outcome == pg.Claimed {
			others = append(others, c)
		}
	}
	if len(others) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), dbTimeout)
	defer cancel()
	if err := b.inTurn(ctx, j.queue.activity, func() error { return b.db.UndoClaims(ctx, j.claims[0].Lease, others) }); err != nil {
		return unreachable(err)
	}
	for i := range claims {
		if c := &claims[i]; i != keep && c.Outcome == pg.Claimed {
			c.Outcome = pg.Beyond
			b.returned(j.claims[0].Lease, j.holds(i, c))
		}
	}
	return nil
}
