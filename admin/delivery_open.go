package admin

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"waggle/pg"
)

// DeliveryOpen describes the open messages of a group with key or message delivery.
type DeliveryOpen struct {
	// Total counts the group's open messages in all partitions.
	Total int64 `json:"total"`
	// InFlight counts those that are leased, which maxInFlight limits.
	InFlight int64 `json:"inFlight"`
	// Limit is the highest possible Total. The caller sets it.
	Limit int64 `json:"limit"`
	// ReadAheadLimit is the Total from which a partition is not read past a busy key. The caller sets it.
	ReadAheadLimit int64 `json:"readAheadLimit"`
	// Counts, like the remaining fields, cover the partitions that were asked for.
	Counts OpenCounts `json:"counts"`
	// Unread counts the messages that follow the open ones.
	Unread int64 `json:"unread"`
	// NextExpiry is the leased message whose lease ends first, or nil.
	NextExpiry *OpenMessage `json:"nextExpiry"`
	// NextRetry is the message whose retry delay ends first, or nil.
	NextRetry *OpenMessage `json:"nextRetry"`
	// Blocker is the message with the most others behind it, or nil.
	Blocker *OpenMessage `json:"blocker"`
}

// addOpen completes the facts of a group with key or message delivery. partitions are those that were read for d.
func (r *Reader) addOpen(
	ctx context.Context, tenant uuid.UUID, d *Delivery, group *pg.ViewedGroup, partitions []pg.DeliveryPartition,
) error {
	d.Open = &DeliveryOpen{}
	if len(partitions) == 0 {
		return nil
	}
	d.Open.Unread = partitions[0].Unread

	examples := map[**OpenMessage]*openEntry{}
	lister, err := r.viewOpen(ctx, tenant, group, func(all openEntries) openEntries {
		selected := all.within(group.Partition)
		d.Open.Total, d.Open.InFlight, d.Open.Counts = all.stored(), all.count().Leased, selected.count()

		examples[&d.Open.NextExpiry] = selected.soonest(OpenLeased)
		examples[&d.Open.NextRetry] = selected.soonest(OpenRetryWait)
		examples[&d.Open.Blocker] = selected.busiest()
		if d.Message != nil {
			asked := selected.find(pg.OffsetPlace{Partition: group.Partition, Offset: d.Message.Offset})
			examples[&d.Message.Open] = asked
			if asked != nil && asked.state == OpenBehindKey {
				examples[&d.Message.Blocker] = asked.head
			}
		}
		return slices.Collect(maps.Values(examples))
	})
	if err != nil {
		return err
	}

	for field, entry := range examples {
		if *field, err = lister.describe(ctx, entry); err != nil {
			return err
		}
	}
	return nil
}

// rateBalance returns how many deliveries the group's rate limit allows now, or nil without a limit.
func rateBalance(row *pg.DeliveryQueue) *float64 {
	if row.RatePerSecond == 0 {
		return nil
	}

	burst := max(row.RatePerSecond, 1)
	if row.RateAt == nil {
		return &burst
	}
	refill := max(row.Now.Sub(*row.RateAt).Seconds(), 0) * row.RatePerSecond
	return new(min(row.RateTokens+refill, burst))
}
