package broker

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/tail"
	"waggle/broker/segment"
	"waggle/internal/domain/tally"
	"waggle/internal/lib/retry"
	"waggle/pg"
)

// handedOut is what an answer holds of the broker until its client has taken it.
type handedOut struct {
	b     *Broker
	bytes int64
	parts []heldPart
	// group and claimed are set instead of parts with key or message delivery.
	group   delivery.GroupRef
	claimed *delivery.Claimed
	// replay says that parts has the one partition whose replay is leased.
	replay bool
	taken  atomic.Bool
}

// Release says that the answer has been written or will not be: its bytes make room for other pops. It may be called
// more than once.
func (a *PopAnswer) Release() {
	if h := a.handed; h != nil && h.taken.CompareAndSwap(false, true) {
		h.b.watch.answered(h.bytes)
	}
}

// answer turns what was claimed into messages: from memory where it is there, else from the claim's own rows. It
// returns errOnlySkipped when all of it was filtered or has been removed.
func (b *Broker) answer(ctx context.Context, outcome popOutcome) (*PopAnswer, error) {
	job := outcome.job
	if job.messages != nil {
		return b.answerMessages(ctx, job)
	}
	if replay, err := b.replayInstead(ctx, job, outcome.claims); replay != nil || err != nil {
		return replay, err
	}
	parts, err := b.claimedParts(ctx, outcome)
	if err != nil {
		return nil, err
	}
	if err := b.skipRecords(ctx, job, outcome.claims, parts); err != nil {
		return nil, err
	}
	if err := b.limitDeliveries(ctx, job, outcome.claims, parts); err != nil {
		return nil, err
	}
	req := job.call.req
	out := &PopAnswer{
		Group: req.Group, Conflation: job.newestOnly, ConflationConflict: req.conflicts(job.newestOnly), Autopilot: job.piloted,
	}
	if job.leased {
		out.Lease = job.claims[0].Lease
	}
	var held, closed []heldPart
	var refusal *SealedError
	size := int64(0)
	for i := range outcome.claims {
		c := &outcome.claims[i]
		if c.Outcome != pg.Claimed {
			continue
		}
		p := job.entries[i].partition
		if parts[i].unreadable != nil {
			refusal = parts[i].unreadable
			closed = append(closed, job.holds(i, c))
			continue
		}
		part := PopPart{Queue: job.queue.name, Partition: p.name, PartitionID: p.wire, Attempt: c.Attempt}
		hold := job.holds(i, c)
		if err := part.fill(&parts[i], c, &hold); err != nil {
			return nil, err
		}
		b.touched.add(p.id)
		if len(part.Messages) == 0 { // only without a lease
			continue
		}
		if c.AfterExpiry {
			b.tally.Add(job.queue.group(req.Group), tally.Counts{Failed: int64(part.Repeated)})
		}
		held = append(held, hold)
		out.Parts = append(out.Parts, part)
		size += part.size()
	}
	if len(out.Parts) == 0 && refusal != nil {
		return nil, refusal
	}
	if err := b.chargeRate(ctx, job, out); err != nil {
		return nil, err
	}
	if len(closed) > 0 { // what can be read does not wait for what cannot
		b.giveBack(out.Lease, closed)
	}
	if len(out.Parts) == 0 {
		return nil, nil
	}
	switch {
	case req.AutoAck && job.leased:
		var inDoubt bool
		size, inDoubt = out.commit(b, held)
		if len(out.Parts) == 0 {
			return nil, b.notCommitted(ctx, outcome, inDoubt)
		}
	case !req.AutoAck:
		b.leases.add(out.Lease, req.Consumer, held)
	}
	job.queue.activity.popped(out.Parts, b.clock.micros())
	b.tallyPop(job.queue, &job.call.req, out.Parts)
	out.handed = &handedOut{b: b, bytes: size, parts: held}
	b.watch.took(size)
	return out, nil
}

// holds is what the job's lease holds of its i-th entry.
func (j *claimJob) holds(i int, c *pg.Claiming) heldPart {
	return heldPart{
		partition: j.entries[i].partition, queue: j.queue, group: j.set.key.group, generation: j.generation, groupName: j.set.name,
		conflates: j.newestOnly, cursor: c.Cursor, first: c.First, last: c.Last, low: c.First - 1,
		widened: j.skips, repeated: c.Repeated,
	}
}

func (part *PopPart) size() int64 {
	n := int64(0)
	for i := range part.Messages {
		n += int64(part.Messages[i].size())
	}
	return n
}

// fill adds the records to deliver.
func (part *PopPart) fill(from *claimedPart, c *pg.Claiming, hold *heldPart) error {
	count := c.Last - c.First + 1
	if from.selected != nil {
		count = int64(len(from.selected))
	}
	part.Messages = make([]Message, 0, count)

	for _, s := range from.segments {
		if err := part.take(s, from.selected, c, hold, hold.partition.id); err != nil {
			return err
		}
	}
	return nil
}

// take adds the claimed records of one segment: those in selected, or all if that is nil.
func (part *PopPart) take(s *tail.Entry, selected []int64, c *pg.Claiming, hold *heldPart, partition int64) error {
	for at := max(s.Base, c.First); at < s.End() && at <= c.Last; at++ {
		i := int(at - s.Base)
		next := len(part.Messages)
		if s.Segment.Removed(i) || selected != nil && (next == len(selected) || selected[next] != at) {
			continue
		}
		m, err := messageAt(s.Segment, i, s.CreatedAt, at, partition)
		if err != nil {
			return err
		}
		part.Messages = append(part.Messages, m)
		if at <= c.Repeated {
			part.Repeated++
		}
		// Skipped records between two that are delivered have nothing to resolve.
		if gap := int(at-c.First)*segment.HashSize - len(hold.ids); gap > 0 {
			hold.ids = append(hold.ids, make([]byte, gap)...)
		}
		hold.ids = append(hold.ids, s.IDs[i*segment.HashSize:(i+1)*segment.HashSize]...)
	}
	return nil
}

// keep decodes a committed segment and remembers it.
func (b *Broker) keep(p *partition, s *pg.Segment) (*tail.Entry, error) {
	return b.decode(p.history, p.queue, p.id, s)
}

// decode is keep for row IDs of a history.
func (b *Broker) decode(history pg.History, queue, partition int64, s *pg.Segment) (*tail.Entry, error) {
	decoded, err := b.open(queue, partition, s)
	if err != nil {
		return nil, fmt.Errorf("segment %d of partition %d: %w", s.Base, partition, err)
	}
	if len(s.IDs) != s.Count*segment.HashSize {
		return nil, fmt.Errorf("segment %d of partition %d: %w: ids", s.Base, partition, segment.ErrCorrupt)
	}
	b.tail.AddRead(history, queue, partition, s, decoded)
	return &tail.Entry{Base: s.Base, CreatedAt: s.CreatedAt, Segment: decoded, IDs: s.IDs}, nil
}

// GiveBack ends the answer's lease without charge: its client was gone before the first byte.
func (b *Broker) GiveBack(answer *PopAnswer) {
	answer.Release()
	h := answer.handed
	switch {
	case h == nil || answer.Lease == uuid.Nil:
	case answer.Delivery != "":
		h.b.releaseLease(h.group, answer.Lease)
	case h.replay:
		h.b.giveBackReplay(answer.Lease, h.parts[0])
	default:
		h.b.giveBack(answer.Lease, h.parts) // what it holds means something to the broker that gave it
	}
}

// giveBackClaims does the same for what was claimed for a call that has ended.
func (b *Broker) giveBackClaims(j *claimJob, claims []pg.Claiming) {
	if !j.leased {
		return
	}
	if j.messages != nil {
		b.releaseLease(j.messages.group.GroupRef, j.messages.claim.Lease)
		return
	}
	var parts []heldPart
	for i := range claims {
		if c := &claims[i]; c.Outcome == pg.Claimed {
			parts = append(parts, j.holds(i, c))
		}
	}
	if len(parts) > 0 {
		b.giveBack(j.claims[0].Lease, parts)
	}
}

const (
	returnTries = 15
	returnPause = time.Second // at most
)

// insist tries to end leases of a queue until the database has done so: nobody else gets their messages before they expire. A broker that
// stops tries once.
func (b *Broker) insist(of *activity, end func(context.Context) error) error {
	backoff := retry.Policy{Initial: 2 * lockedPause, Max: returnPause}.Start()
	for try := 1; ; try++ {
		patience := dbTimeout
		if b.ctx.Err() != nil {
			patience = returnPause
		}
		ctx, cancel := context.WithTimeout(context.WithoutCancel(b.ctx), patience)
		err := b.inTurn(ctx, of, func() error { return end(ctx) })
		cancel()
		if err == nil || try == returnTries || b.ctx.Err() != nil {
			return err
		}
		_ = backoff.Wait(b.ctx) // shutdown ends the wait and leaves one last attempt
	}
}

func (b *Broker) giveBack(lease uuid.UUID, parts []heldPart) {
	b.metrics.givenBack.Inc()
	cursors := make([]int64, len(parts))
	claims := make([]pg.Claiming, len(parts))
	for i, p := range parts {
		cursors[i] = p.cursor
		claims[i] = pg.Claiming{Cursor: p.cursor, Repeated: p.repeated}
	}
	end := func(ctx context.Context) error {
		if parts[0].widened { // or many later batches would count as redeliveries
			return b.db.UndoClaims(ctx, lease, claims)
		}
		return b.db.GiveBack(ctx, lease, cursors)
	}
	b.spawn(func() { // all are of the queue that the claim was for
		if err := b.insist(parts[0].queue.activity, end); err != nil {
			b.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
			return
		}
		for _, p := range parts {
			b.returned(lease, p)
		}
	})
}

// returned offers a partition to other pops after its claim was undone.
func (b *Broker) returned(lease uuid.UUID, p heldPart) {
	b.leases.end(lease, p.cursor)
	b.watch.released(p.queue, p.partition, p.group, p.generation, p.low, true)
	b.hints.Wake(p.queue.tenant, p.queue.name, p.partition.name)
}
