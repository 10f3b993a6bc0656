package pop

import (
	"context"
	"errors"

	"waggle/broker/internal/ack"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/pg"
)

// The deliveryLimit option is enforced between a claim and its response, while the claim's lease keeps other pops away.
// So is an isolation that failures have begun. First deliveries skip all of this.

// errOnlyPoison restarts a pop whose claim yielded only messages that are now dead letters.
var errOnlyPoison = errors.New("all claimed messages were dead-lettered")

// limitDeliveries edits the claims in place. An isolated message is the only one in its response, across all
// partitions: otherwise one crash would count against several messages.
func (svc *Service) limitDeliveries(
	ctx context.Context, j *dispatch.Claim, claims []pg.Claiming, parts []claimedPart,
) error {
	if j.Call.Request().AutoAck {
		return nil
	}
	alone, left := -1, 0
	for i := range claims {
		c := &claims[i]
		// An expiry is reported once, so it must be recorded even if this response will not include the partition.
		if c.Outcome == pg.Claimed && ack.NeedsReview(&j.Queue.Options, c) && (alone < 0 || c.AfterExpiry) {
			v, err := svc.acks.ReviewRedelivery(ctx, j.Lease(), j.Held(i, c), c, parts[i].segments)
			if err != nil {
				return reviewFailure(err)
			}
			if v == ack.DeliverAlone && alone < 0 {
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
	svc.outcomes.Add(j.Queue.Activity, delivery.Counts{Isolated: 1})
	return svc.keepOnly(ctx, j, claims, alone)
}

// reviewFailure returns the error of a pop whose review has failed.
func reviewFailure(err error) error {
	if errors.Is(err, ack.ErrStaleLease) || errors.Is(err, pg.ErrNoCursor) {
		return contract.ErrRetry
	}
	return contract.MarkUnreachable(err)
}

// keepOnly returns every claim except one.
func (svc *Service) keepOnly(ctx context.Context, j *dispatch.Claim, claims []pg.Claiming, keep int) error {
	var others []pg.Claiming
	for i, c := range claims {
		if i != keep && c.Outcome == pg.Claimed {
			others = append(others, c)
		}
	}
	if len(others) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), svc.timing.Database)
	defer cancel()
	err := svc.slots.ForQueue(ctx, j.Queue.Activity, func() error { return svc.db.UndoClaims(ctx, j.Lease(), others) })
	if err != nil {
		return contract.MarkUnreachable(err)
	}
	for i := range claims {
		if c := &claims[i]; i != keep && c.Outcome == pg.Claimed {
			c.Outcome = pg.Beyond
			svc.giveBack.Undone(j.Lease(), j.Held(i, c))
		}
	}
	return nil
}
