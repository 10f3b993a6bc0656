package admin

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/internal/domain/jobinfo"
)

// DeliveryOpen describes the open messages of a group with key or message delivery.
type DeliveryOpen struct {
	// Total counts the group's open messages in all partitions, except replays and woken jobs.
	Total int64 `json:"total"`
	// InFlight counts those that are leased, which maxInFlight limits.
	InFlight int64 `json:"inFlight"`
	// Limit is the group's maxOpen, or HighestLimit if that is lower.
	Limit int64 `json:"limit"`
	// ReadAheadLimit is the Total from which only partitions with few waiting messages are read.
	ReadAheadLimit int64 `json:"readAheadLimit"`
	// HighestLimit is the highest maxOpen that fits in the broker's memory.
	HighestLimit int64 `json:"highestLimit,omitempty"`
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
	// Redelivered is the message with the most deliveries that ended without a failed ack, or nil.
	Redelivered *OpenMessage `json:"redelivered,omitempty"`
	// Cancelled counts the unread messages that are cancelled. They are not part of Unread.
	Cancelled int64 `json:"cancelled,omitempty"`
	// Stop describes the first of the listed partitions that Limit has stopped, or is nil.
	Stop *DeliveryStop `json:"stop,omitempty"`
}

// DeliveryStop is a partition that maxOpen keeps its group from reading.
type DeliveryStop struct {
	// Partition is its name.
	Partition string `json:"partition"`
	// Counts are its open messages.
	Counts OpenCounts `json:"counts"`
	// Blocker is the one with the most others behind it, or nil.
	Blocker *OpenMessage `json:"blocker,omitempty"`
}

// openLimits takes zero for the default of either value.
func openLimits(maxOpen, highest int) *DeliveryOpen {
	highest = min(cmp.Or(highest, jobinfo.HighestMaxOpen), jobinfo.HighestMaxOpen)
	limit := min(cmp.Or(maxOpen, jobinfo.DefaultMaxOpen), highest)
	return &DeliveryOpen{
		Limit: int64(limit), ReadAheadLimit: int64(jobinfo.NearLimit(limit)), HighestLimit: int64(highest),
	}
}

// stops reports whether the limit keeps the group from reading a partition.
func (o *DeliveryOpen) stops(group, partition *openTally) bool {
	waiting := partition.stored - partition.storedLeases
	mayOpen := jobinfo.MayOpen(int(o.Limit), int(group.stored), int(partition.stored), int(waiting))
	return group.storedLeases >= o.Limit || !mayOpen
}

// openSummary gathers what a Delivery shows of the open messages.
type openSummary struct {
	all openTally
	// listed has the Delivery's partitions by ID.
	listed map[int64]*openTally
	// asked is the entry at askedAt, or nil.
	asked   *openEntry
	askedAt store.OffsetPlace
}

func (s *openSummary) visit(entry *openEntry) {
	s.all.add(entry)
	if partition := s.listed[entry.row.Partition]; partition != nil {
		partition.add(entry)
	}
	if entry.position() == s.askedAt {
		s.asked = entry
	}
}

func (s *openSummary) chosen() []*openEntry {
	chosen := append(s.all.examples(), s.asked, s.askedBlocker())
	for _, partition := range s.listed {
		chosen = append(chosen, partition.examples()...)
	}
	return chosen
}

func (s *openSummary) askedBlocker() *openEntry {
	if s.asked == nil {
		return nil
	}
	return s.asked.head
}

// fill sets the numbers of d, and returns its fields for messages with the entries that belong there.
func (s *openSummary) fill(d *Delivery, partitions []store.DeliveryPartition) map[**OpenMessage]*openEntry {
	open := d.Open
	selected := cmp.Or(s.listed[s.askedAt.Partition], &s.all)
	open.Total, open.InFlight, open.Counts = s.all.stored, s.all.counts.Leased, selected.counts
	open.Unread = max(partitions[0].Unread-open.Cancelled, 0)

	examples := map[**OpenMessage]*openEntry{
		&open.NextExpiry: selected.nextExpiry, &open.NextRetry: selected.nextRetry, &open.Blocker: selected.busiest,
		&open.Redelivered: selected.redelivered,
	}
	if d.Message != nil {
		examples[&d.Message.Open] = s.asked
		examples[&d.Message.Blocker] = s.askedBlocker()
	}

	for i := range partitions {
		p, tally := &d.Partitions[i], s.listed[partitions[i].ID]
		p.Ready = tally.counts.Ready
		p.Stopped = p.NextUnread+p.Cancelled < p.End && open.stops(&s.all, tally)
		if p.Stopped && open.Stop == nil {
			open.Stop = &DeliveryStop{Partition: p.Partition, Counts: tally.counts}
			examples[&open.Stop.Blocker] = tally.busiest
		}
	}
	return examples
}

// addOpen completes the facts of a group with key or message delivery. partitions are those that were read for d.
func (r *Reader) addOpen(
	ctx context.Context, tenant uuid.UUID, d *Delivery, group *store.ViewedGroup, partitions []store.DeliveryPartition,
) error {
	if len(partitions) == 0 {
		return nil
	}

	summary := &openSummary{listed: map[int64]*openTally{}, askedAt: store.OffsetPlace{Partition: group.Partition}}
	for i := range partitions {
		summary.listed[partitions[i].ID] = &openTally{}
	}
	if d.Message != nil {
		summary.askedAt.Offset = d.Message.Offset
	}

	whole := *group
	whole.Partition = 0 // the limits count all partitions
	lister, err := r.viewOpen(ctx, tenant, &whole, summary)
	if err != nil {
		return err
	}
	for field, entry := range summary.fill(d, partitions) {
		if *field, err = lister.describe(ctx, entry); err != nil {
			return err
		}
	}
	lister.completeTiered(ctx, decorationWait)

	switch m := d.Message; {
	case m == nil:
	case m.Open != nil:
		m.Cancelled = m.Open.Cancelling
	default:
		m.Cancelled, err = store.IsCancelled(ctx, r.db, group.ID, summary.askedAt, m.Offset < partitions[0].NextUnread)
	}
	return err
}

// rateBalance returns how many deliveries the group's rate limit allows now, or nil without a limit.
func rateBalance(row *store.DeliveryQueue) *float64 {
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
