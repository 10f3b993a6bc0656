package broker

import (
	"context"
	"errors"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker/internal/delivery"
	"waggle/pg"
)

// answerMessages turns a claim with key or message delivery into a response. It is nil if the partitions are gone.
func (b *Broker) answerMessages(ctx context.Context, job *claimJob) (*PopAnswer, error) {
	claim := job.messages
	var ids []int64
	var runs [][]delivery.Delivered
	for rest := claim.claimed.Messages; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Partition == rest[0].Partition {
			n++
		}
		ids = append(ids, rest[0].Partition)
		runs = append(runs, rest[:n])
		rest = rest[n:]
	}

	partitions, err := b.catalog.partitionsByID(ctx, ids)
	if err != nil {
		return nil, unavailable(err)
	}

	out := &PopAnswer{Group: job.call.req.Group, Delivery: job.set.messages.mode}
	if job.leased {
		out.Lease = claim.claim.Lease
	}
	var size int64
	for i, run := range runs {
		if p := partitions[ids[i]]; p != nil {
			out.Parts = append(out.Parts, messagePart(job.queue, p, run))
			size += out.Parts[len(out.Parts)-1].size()
		}
	}
	if out.empty() {
		return nil, nil
	}

	job.queue.activity.popped(out.Parts, b.clock.micros())
	b.tallyPop(job.queue, &job.call.req, out.Parts)
	out.handed = &handedOut{b: b, bytes: size, group: claim.group.GroupRef, claimed: &claim.claimed}
	b.watch.took(size)
	return out, nil
}

func messagePart(q *queue, p *partition, run []delivery.Delivered) PopPart {
	part := PopPart{
		Queue: q.name, Partition: p.name, PartitionID: p.wire, Attempt: run[0].Attempt,
		Messages: make([]Message, len(run)), Offsets: make([]int64, len(run)), Attempts: make([]int, len(run)),
	}
	for i, delivered := range run {
		part.Messages[i] = Message(delivered.Content)
		part.Offsets[i] = delivered.Offset
		part.Attempts[i] = delivered.Attempt
		if delivered.Uncounted == 0 {
			continue
		}

		if part.Uncounted == nil {
			part.Uncounted = map[int]int{}
		}
		part.Uncounted[i] = delivered.Uncounted
	}
	return part
}

// releaseLease gives back, in the background, a lease that did not reach its consumer.
func (b *Broker) releaseLease(group delivery.GroupRef, lease uuid.UUID) {
	b.metrics.givenBack.Inc()
	b.spawn(func() {
		err := b.insist(b.activities.of(group.Queue), func(ctx context.Context) error {
			// In another history the ID may be another group's, but that cannot hold the lease.
			current, err := b.delivery.Find(ctx, group.ID)
			if current == nil {
				return err
			}

			err = current.Release(lease)
			if errors.Is(err, pg.ErrNoGroup) {
				return nil
			}
			return err
		})
		if err != nil {
			b.log.Warn("lease not given back, it will expire", zap.String("code", "WG0409"), zap.Error(err))
		}
	})
}
