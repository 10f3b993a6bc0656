package pop

import (
	"context"
	"errors"
	"slices"

	"go.uber.org/zap"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/filter"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// With partition delivery, PostgreSQL claims a range of offsets without looking at the records. Some of them may be
// skipped, because the group's filter rejects them or compaction has removed them. The broker then narrows the lease to
// the first and last record that it delivers, so that acks, retries and deliveryLimit work as for any other lease.
// A ready set that has seen skipped records claims more than a batch, and returns what it does not need.

// errOnlySkipped restarts a pop whose claim held nothing to deliver. The cursors have moved on.
var errOnlySkipped = errors.New("all claimed records were skipped")

// claimedPart is the records that a claim found in one partition.
type claimedPart struct {
	segments []*tail.Entry
	// unreadable is set instead of segments if they cannot be decrypted.
	unreadable *contract.SealedError
	// selected, if not nil, has the offsets to deliver, in order.
	selected []int64
}

// selection chooses the records of a job's claims that are delivered.
type selection struct {
	filter *filter.Filter
	// room is how many more records fit the batch.
	room int
	// scanned counts the offsets that were looked at, and filtered the records that the filter rejected.
	scanned, filtered int64
}

// choose returns the offsets of the claim to deliver, and the last offset that it has looked at.
func (s *selection) choose(c *pg.Claiming, segments []*tail.Entry) (selected []int64, through int64) {
	selected = []int64{}
	if s.room == 0 {
		return selected, c.First - 1
	}

	for _, entry := range segments {
		for at := max(entry.Base, c.First); at < entry.End() && at <= c.Last; at++ {
			if !s.accepts(entry, at) {
				continue
			}
			selected = append(selected, at)
			if s.room--; s.room == 0 {
				s.scanned += at - c.First + 1
				return selected, at
			}
		}
	}

	s.scanned += c.Last - c.First + 1
	return selected, max(c.Last, emptyThrough(c, segments))
}

func (s *selection) accepts(entry *tail.Entry, offset int64) bool {
	i := int(offset - entry.Base)
	if entry.Segment.Removed(i) {
		return false
	}
	if s.filter == nil {
		return true
	}

	record := entry.Segment.Record(i)
	if s.filter.Match(record.Metadata, record.Payload) {
		return true
	}
	s.filtered++
	return false
}

// emptyThrough returns the last offset of the claim's last segment if that has no body, and otherwise -1. Compaction
// merges a long run of removed records into one such segment.
func emptyThrough(c *pg.Claiming, segments []*tail.Entry) int64 {
	if len(c.Segments) == 0 {
		return -1
	}

	last := &c.Segments[len(c.Segments)-1]
	if len(segments) > 0 && segments[len(segments)-1].Base == last.Base {
		return -1
	}
	return last.Base + int64(last.Count) - 1
}

// isDense reports whether the claim's first and last records exist.
func isDense(c *pg.Claiming, segments []*tail.Entry) bool {
	exists := func(entry *tail.Entry, offset int64) bool {
		return offset >= entry.Base && offset < entry.End() && !entry.Segment.Removed(int(offset-entry.Base))
	}
	return len(segments) > 0 && exists(segments[0], c.First) && exists(segments[len(segments)-1], c.Last)
}

// narrowingOf returns what makes a claim hold only the selected offsets, and false if it already does. through is the
// last offset that was looked at.
func narrowingOf(c *pg.Claiming, selected []int64, through int64) (pg.Narrowing, bool) {
	if len(selected) == 0 {
		// Messages that were delivered before may still lie ahead, and keep their counts.
		ahead := through < c.Repeated
		return pg.Narrowing{
			Cursor: c.Cursor, Committed: through, BatchEnd: -1, Delivered: c.Repeated, Attempt: c.Attempt - 1,
			KeepRetry: ahead || through < c.First, Expired: ahead && c.AfterExpiry,
		}, true
	}

	first := selected[0]
	last := selected[len(selected)-1]
	n := pg.Narrowing{
		Cursor: c.Cursor, Committed: first - 1, BatchEnd: last, Delivered: max(c.Repeated, last), Attempt: 1,
	}
	if first <= c.Repeated {
		n.Attempt = c.Attempt
		n.KeepRetry = true
	}
	return n, first != c.First || last != c.Last
}

// skipRecords selects the records to deliver, and narrows the claims to them, in the database and in place.
func (svc *Service) skipRecords(
	ctx context.Context, j *dispatch.Claim, claims []pg.Claiming, parts []claimedPart,
) error {
	if !j.Skips && allDense(claims, parts) {
		return nil
	}
	compiled, err := svc.filterOf(ctx, j)
	if err != nil {
		return err
	}

	choice := selection{filter: compiled, room: j.Batch}
	var narrowings []pg.Narrowing
	var narrowed []int
	for i := range claims {
		c := &claims[i]
		if c.Outcome != pg.Claimed || parts[i].unreadable != nil {
			continue
		}

		var through int64
		parts[i].selected, through = choice.choose(c, parts[i].segments)
		if n, needed := narrowingOf(c, parts[i].selected, through); needed && j.Leased {
			narrowings = append(narrowings, n)
			narrowed = append(narrowed, i)
		}
	}

	j.Scanned(choice.scanned, int64(j.Batch-choice.room))

	if err := svc.narrowClaims(ctx, j, claims, narrowed, narrowings); err != nil {
		return err
	}
	svc.outcomes.Add(j.Queue.Activity, delivery.Counts{Filtered: int(choice.filtered)})

	for i := range claims {
		if claims[i].Outcome == pg.Claimed && (len(parts[i].selected) > 0 || parts[i].unreadable != nil) {
			return nil
		}
	}
	return errOnlySkipped
}

func allDense(claims []pg.Claiming, parts []claimedPart) bool {
	for i := range claims {
		if claims[i].Outcome == pg.Claimed && parts[i].unreadable == nil && !isDense(&claims[i], parts[i].segments) {
			return false
		}
	}
	return true
}

// narrowClaims applies each narrowing to the claim whose index is at the same place in indexes.
func (svc *Service) narrowClaims(ctx context.Context, j *dispatch.Claim, claims []pg.Claiming, indexes []int,
	narrowings []pg.Narrowing,
) error {
	if len(narrowings) == 0 {
		return nil
	}

	applied, err := svc.applyNarrowings(ctx, j, narrowings)
	if err != nil {
		return err
	}

	lease := j.Lease()
	for k, i := range indexes {
		c := &claims[i]
		n := narrowings[k]
		held := j.Held(i, c)
		svc.touched.Add(held.Partition.ID)

		_, done := slices.BinarySearch(applied, n.Cursor)
		switch {
		case !done: // a seek or an ack without a lease came between
			c.Outcome = pg.Beyond
			svc.giveBack.Parts(lease, []leasecache.Part{held})
		case n.BatchEnd >= 0:
			c.First, c.Last, c.Attempt = n.Committed+1, n.BatchEnd, n.Attempt
		default:
			c.Outcome = pg.Empty
			if svc.dispatcher.Released(j.Queue, held.Partition, held.GroupID, held.Generation, n.Committed, false) {
				svc.hints.Wake(j.Queue.Tenant, j.Queue.Name, held.Partition.Name)
			}
		}
	}
	return nil
}

// applyNarrowings stores the narrowings, and returns the cursors that still held the job's lease, in order.
func (svc *Service) applyNarrowings(
	ctx context.Context, j *dispatch.Claim, narrowings []pg.Narrowing,
) ([]int64, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), svc.timing.Database)
	defer cancel()
	lease := j.Lease()
	var applied []int64
	err := svc.slots.ForQueue(ctx, j.Queue.Activity, func() (err error) {
		applied, err = svc.db.NarrowClaims(ctx, lease, narrowings)
		return err
	})
	if err != nil {
		if svc.alarms.Due(j.Queue.QueueKey, "WG0408") {
			svc.log.Warn("could not move a cursor past skipped records", zap.String("code", "WG0408"),
				zap.String("queue", j.Queue.Name), zap.Error(err))
		}
		return nil, contract.MarkUnreachable(err)
	}

	slices.Sort(applied)
	return applied, nil
}
