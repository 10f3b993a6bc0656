package pop

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/tail"
	"waggle/broker/segment"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

// handedOut is what an answer holds of the broker until its client has taken it.
type handedOut struct {
	service *Service
	bytes   int64
	parts   []leasecache.Part
	// group and claimed are set instead of parts with key or message delivery.
	group   delivery.GroupRef
	claimed *delivery.Claimed
	// replay says that parts has the one partition whose replay is leased.
	replay bool
	taken  atomic.Bool
}

// Release frees the memory that is reserved for the response. It may be called more than once.
func (a *PopAnswer) Release() {
	if h := a.handed; h != nil && h.taken.CompareAndSwap(false, true) {
		h.service.dispatcher.ReleaseResponse(h.bytes)
	}
}

// answer turns what was claimed into messages: from memory where it is there, else from the claim's own rows. It
// returns errOnlySkipped when all of it was filtered or has been removed.
func (svc *Service) answer(ctx context.Context, outcome dispatch.Outcome) (*PopAnswer, error) {
	job := outcome.Claim
	if job.Messages() != nil {
		return svc.answerMessages(ctx, job)
	}
	if replay, err := svc.replayInstead(ctx, job, outcome.Results); replay != nil || err != nil {
		return replay, err
	}
	parts, err := svc.claimedParts(ctx, outcome)
	if err != nil {
		return nil, err
	}
	if err := svc.skipRecords(ctx, job, outcome.Results, parts); err != nil {
		return nil, err
	}
	if err := svc.limitDeliveries(ctx, job, outcome.Results, parts); err != nil {
		return nil, err
	}
	req := job.Call.Request()
	out := &PopAnswer{
		Group: req.Group, Conflation: job.NewestOnly, ConflationConflict: req.Conflicts(job.NewestOnly),
		Autopilot: job.Piloted,
	}
	if job.Leased {
		out.Lease = job.Lease()
	}
	var held, closed []leasecache.Part
	var refusal *contract.SealedError
	size := int64(0)
	for i := range outcome.Results {
		c := &outcome.Results[i]
		if c.Outcome != pg.Claimed {
			continue
		}
		p := job.Partition(i)
		if parts[i].unreadable != nil {
			refusal = parts[i].unreadable
			closed = append(closed, job.Held(i, c))
			continue
		}
		part := PopPart{Queue: job.Queue.Name, Partition: p.Name, PartitionID: p.WireID, Attempt: c.Attempt}
		hold := job.Held(i, c)
		if err := part.fill(&parts[i], c, &hold); err != nil {
			return nil, err
		}
		svc.touched.Add(p.ID)
		if len(part.Messages) == 0 { // only without a lease
			continue
		}
		if c.AfterExpiry {
			svc.tally.Add(job.Queue.TallyGroup(req.Group), tally.Counts{Failed: int64(part.Repeated)})
		}
		held = append(held, hold)
		out.Parts = append(out.Parts, part)
		size += part.size()
	}
	if len(out.Parts) == 0 && refusal != nil {
		return nil, refusal
	}
	if err := svc.chargeRate(ctx, job, out); err != nil {
		return nil, err
	}
	if len(closed) > 0 { // what can be read does not wait for what cannot
		svc.giveBack.Parts(out.Lease, closed)
	}
	if len(out.Parts) == 0 {
		return nil, nil
	}
	switch {
	case req.AutoAck && job.Leased:
		var inDoubt bool
		size, inDoubt = out.commit(svc, held)
		if len(out.Parts) == 0 {
			return nil, svc.notCommitted(ctx, outcome, inDoubt)
		}
	case !req.AutoAck:
		svc.leases.Add(out.Lease, req.Consumer, held)
	}
	svc.countDelivered(job.Queue, job.Call.Request(), out.Parts)
	out.handed = &handedOut{service: svc, bytes: size, parts: held}
	svc.dispatcher.ReserveResponse(size)
	return out, nil
}

func (part *PopPart) size() int64 {
	n := int64(0)
	for i := range part.Messages {
		n += int64(contract.SizeOf(&part.Messages[i]))
	}
	return n
}

// fill adds the records to deliver.
func (part *PopPart) fill(from *claimedPart, c *pg.Claiming, hold *leasecache.Part) error {
	count := c.Last - c.First + 1
	if from.selected != nil {
		count = int64(len(from.selected))
	}
	part.Messages = make([]contract.Message, 0, count)

	for _, s := range from.segments {
		if err := part.take(s, from.selected, c, hold, hold.Partition.ID); err != nil {
			return err
		}
	}
	return nil
}

// take adds the claimed records of one segment: those in selected, or all if that is nil.
func (part *PopPart) take(
	s *tail.Entry, selected []int64, c *pg.Claiming, hold *leasecache.Part, partition int64,
) error {
	for at := max(s.Base, c.First); at < s.End() && at <= c.Last; at++ {
		i := int(at - s.Base)
		next := len(part.Messages)
		if s.Segment.Removed(i) || selected != nil && (next == len(selected) || selected[next] != at) {
			continue
		}
		m, err := contract.MessageAt(s.Segment, i, s.CreatedAt, at, partition)
		if err != nil {
			return err
		}
		part.Messages = append(part.Messages, m)
		if at <= c.Repeated {
			part.Repeated++
		}
		// Skipped records between two that are delivered have nothing to resolve.
		if gap := int(at-c.First)*segment.HashSize - len(hold.IDs); gap > 0 {
			hold.IDs = append(hold.IDs, make([]byte, gap)...)
		}
		hold.IDs = append(hold.IDs, s.IDs[i*segment.HashSize:(i+1)*segment.HashSize]...)
	}
	return nil
}

// GiveBack releases a response and its lease, because its client left before the first byte. The delivery does not
// count.
func GiveBack(answer *PopAnswer) {
	answer.Release()
	h := answer.handed
	switch {
	case h == nil || answer.Lease == uuid.Nil:
	case answer.Delivery != "":
		h.service.giveBack.Messages(h.group, answer.Lease)
	case h.replay:
		h.service.giveBack.Replay(answer.Lease, h.parts[0])
	default:
		h.service.giveBack.Parts(answer.Lease, h.parts) // what it holds means something to the broker that gave it
	}
}

// commit acks what an autoAck pop has read under a lease, drops the parts for which that failed, and returns the size
// of the rest. A queue with sealed segments is read so: a claim that moved its cursor at once would skip what then does
// not open.
func (a *PopAnswer) commit(svc *Service, held []leasecache.Part) (size int64, inDoubt bool) {
	lost, inDoubt := svc.acks.Complete(a.Lease, held)
	if len(lost) > 0 {
		svc.giveBack.Parts(a.Lease, lost)
		a.Parts = slices.DeleteFunc(a.Parts, func(part PopPart) bool {
			return slices.ContainsFunc(lost, func(h leasecache.Part) bool {
				return h.Partition.WireID == part.PartitionID
			})
		})
	}
	a.Lease = uuid.Nil
	for i := range a.Parts {
		size += a.Parts[i].size()
	}
	return size, inDoubt
}

// notCommitted returns the error of an autoAck pop that has committed nothing. If that is certain, the pop restarts.
func (svc *Service) notCommitted(ctx context.Context, outcome dispatch.Outcome, inDoubt bool) error {
	if inDoubt {
		return contract.ErrAckUnconfirmed
	}
	if err := svc.keepOnly(ctx, outcome.Claim, outcome.Results, -1); err != nil {
		return err
	}
	return contract.ErrRetry
}

// errOverRate restarts a pop whose claim exceeded the rate limit.
var errOverRate = errors.New("the claim exceeded the group's rate limit")

// chargeRate charges a claim to its group's rate limit, if there is one.
func (svc *Service) chargeRate(ctx context.Context, job *dispatch.Claim, answer *PopAnswer) error {
	group := job.Set.GroupID()
	if job.Queue.GroupLimit(group).RatePerSecond == 0 || answer.empty() {
		return nil
	}

	messages := 0
	for i := range answer.Parts {
		messages += len(answer.Parts[i].Messages)
	}

	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	var allowed bool
	err := svc.slots.ForQueue(ctx, job.Queue.Activity, func() (err error) {
		allowed, err = delivery.TakeRate(ctx, svc.db, group, messages)
		return err
	})
	switch {
	case errors.Is(err, pg.ErrNoGroup):
		return contract.ErrRetry
	case err != nil:
		return contract.MarkUnreachable(err)
	case allowed:
		return nil
	}

	job.OverRate()
	return errOverRate
}
