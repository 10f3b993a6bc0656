package delivery

import (
	"context"
	"errors"
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/broker/internal/download"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/objectread"
	"waggle/pg/leasework"
)

// adoptionsPerRound leaves half of a round to other requests.
const adoptionsPerRound = roundItems / leasedWriteItems / 2

// Adopt applies the adoptions of one partition in order, in as many rounds as they need. It opens the unread messages
// before each.
func (g *Group) Adopt(ctx context.Context, partition int64, jobs []leasework.Adoption) error {
	wait := g.engine.config.Downloads.NewWait(time.Now(), objectread.Random)
	defer wait.Close()

	for len(jobs) > 0 && ctx.Err() == nil {
		batch := jobs[:min(len(jobs), adoptionsPerRound)]
		var done int
		var refusal error
		apply := func(r *rules) (err error) {
			for done = 0; done < len(batch); done++ {
				refusal, err = g.adopt(r, partition, &batch[done])
				if refusal != nil || err != nil {
					break
				}
			}
			return err
		}
		pending := &request{items: len(batch) * leasedWriteItems, wait: wait, apply: apply, partition: partition}
		if err := g.await(pending); err != nil {
			return err
		}
		jobs = jobs[done:]

		switch {
		case refusal == nil, errors.Is(refusal, errDeferred):
		case download.IsPending(refusal) && wait.Await():
		case errors.Is(refusal, errCannotSuspend):
			if err := g.enable(ctx, store.EnableSuspensions, g.ID); err != nil {
				return err
			}
		default:
			return refusal
		}
	}
	return context.Cause(ctx)
}

// adopt returns either why the adoption is refused, or an error that ends the transaction.
func (g *Group) adopt(r *rules, partition int64, job *leasework.Adoption) (refusal, _ error) {
	switch {
	case job.Suspend != nil && !r.jobs.Suspends:
		return errCannotSuspend, nil
	case r.log.exhausted():
		return errDeferred, nil
	}

	if refusal, err := r.openThrough(partition, job.Offset); refusal != nil || err != nil {
		return refusal, err
	}
	m := r.find(partition, job.Offset)
	if m == nil || m.leased || m.attempts > job.Attempts {
		return nil, nil
	}

	record, err := r.log.content(m)
	switch {
	case isUnreadable(err):
		return err, nil
	case err != nil:
		return nil, err
	case record == nil || record.ID != job.ID:
		return leasework.ErrOtherMessage, nil
	}

	next := m.status
	next.attempts, next.failures, next.expiries = job.Attempts, job.Failures, job.Expiries
	next.rejected = job.Failures > 0
	next.due, next.stamp = 0, 0
	r.delay(m, next, job.RetryAt.Sub(r.now))
	r.freed = true

	if job.Suspend == nil {
		return nil, nil
	}
	return g.suspendAdopted(r, m, record, job), nil
}

// openThrough reads up to an offset, unless the group has done that. Its results are those of adopt.
func (r *rules) openThrough(partition, offset int64) (refusal, _ error) {
	if r.find(partition, offset) != nil {
		return nil, nil
	}

	var result Acked
	if err := r.resolveNotOpen(&Ack{Partition: partition, Offset: offset}, 1, &result); err != nil {
		return nil, err
	}

	switch result.Outcome {
	case NotFound:
		return leasework.ErrOtherMessage, nil
	case TooFarAhead:
		return leasework.ErrTooFarAhead, nil
	case Deferred:
		return errDeferred, nil
	default:
		return result.Err, nil
	}
}

func (g *Group) suspendAdopted(r *rules, m *message, record *Record, job *leasework.Adoption) (err error) {
	held := &leasework.Held{Seals: r.policy.SealsLetters, Place: jobinfo.Place{
		Queue: g.Queue, Group: g.ID, GroupName: g.Name, Partition: m.partition.id, Offset: m.offset,
	}}
	if held.Suspended, err = g.suspensionOf(m, record, held.Seals); err != nil {
		return err
	}
	held.Suspended.Attempts = job.Attempts // no delivery is under way

	if err := r.writeLeased(&leasework.Call{Suspends: true, Write: job.Suspend}, held); err != nil {
		return err
	}
	r.suspend(m)
	return nil
}
