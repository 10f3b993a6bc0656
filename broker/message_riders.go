package broker

import (
	"errors"

	"github.com/jackc/pgx/v5"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// A small flush also leases its messages to the waiting pops of groups with key or message delivery. Their handlers
// then start as soon as the push has committed.

// maxRiders bounds those claims, and the partitions of a flush that has any. Pushes wait while the server runs them.
const maxRiders = 4

// ridingClaim is a claim that is sent with the commit of a flush.
type ridingClaim struct {
	*delivery.Rider
	job  *claimJob
	part *part
}

func (p *part) isSmall() bool { return len(p.builders) == 1 && p.count() <= delivery.MaxDirectClaim }

// nextRider returns the pop that would be the first to get a new message, or nil unless that is all it could get.
func (s *readySet) nextRider() *popCall {
	m := s.messages
	if m == nil || m.stale || m.reservations.behind || len(s.pinned) > 0 || s.ready.Len() > 0 {
		return nil
	}

	for at := s.parked.Front(); at != nil; at = at.Next() {
		c := at.Value.(*popCall)
		if m.owes(c) || c.concluding {
			return nil
		}
		if !c.claiming {
			return c
		}
	}
	return nil
}

// riderMissed lets the pop wait on as if the claim had not been made.
func (w *watch) riderMissed(j *claimJob) {
	j.messages.claimed = delivery.Claimed{Incomplete: true, Drained: true}
	w.messageClaimEnded(j, nil)
}

// queueRiders is the flush's BeforeCommit.
func (f *flight) queueRiders(appendings []pg.Appending, batch *pgx.Batch) {
	w := f.l.b.watch
	for i, p := range f.parts {
		a := &appendings[i]
		if a.Outcome != pg.Appended || !p.isSmall() {
			continue
		}

		appended := &tail.Entry{Base: a.Base, CreatedAt: a.CreatedAt, Segment: p.builders[0].Segment()}
		for _, j := range w.riderJobs(p.queue, maxRiders-len(f.riders)) {
			rider := j.messages.group.Ride(&j.messages.claim, p.partition.id, appended)
			if rider == nil {
				w.riderMissed(j)
				continue
			}
			// A lane never waits, and the lock order rules it out once cursors or another group are locked.
			rider.Queue(batch, f.solo && len(f.claims) == 0 && len(f.riders) == 0)
			f.riders = append(f.riders, ridingClaim{Rider: rider, job: j, part: p})
		}
	}
}

// endRiders answers the claims with the result of their flush. It must precede the answers of the appends.
func (f *flight) endRiders(result *pg.Flushed, err error) {
	b := f.l.b
	for _, r := range f.riders {
		if err == nil && result.Extended && r.Leased() {
			r.part.claimed = append(r.part.claimed, r.job.set.key.group)
			b.spawn(func() { r.End(b.watch.messageClaimDone(r.job)) })
			continue
		}

		b.watch.riderMissed(r.job)
		if err == nil && result.Recovered || errors.Is(err, pg.ErrUnknownOutcome) {
			b.giveBackClaims(r.job, nil)
		}
	}
}
