package dispatch

import (
	"errors"
	"slices"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// nextRider returns the pop that would be the first to get a new message, or nil unless that is all it could get.
func (s *ReadySet) nextRider() *Call {
	m := s.messages
	if m == nil || m.stale || m.deferred || m.reservations.behind || len(s.pinned) > 0 || s.ready.Len() > 0 {
		return nil
	}

	for at := s.parked.Front(); at != nil; at = at.Next() {
		c := at.Value.(*Call)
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
func (d *Dispatcher) riderMissed(j *Claim) {
	j.messages.claimed = delivery.Claimed{Incomplete: true, Drained: true}
	d.messageClaimEnded(j, nil)
}

// ExpectsRiders implements commit.Dispatcher.
func (d *Dispatcher) ExpectsRiders(q *catalog.Queue) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	keepsUp := func(s *ReadySet) bool { return s.messages != nil && !s.messages.reservations.behind }
	return slices.ContainsFunc(d.setsOf(q.History, q.ID), keepsUp)
}

// Riders implements commit.Dispatcher.
func (d *Dispatcher) Riders(q *catalog.Queue, p *catalog.Partition, appended *tail.Entry, limit int) []commit.Rider {
	var riders []commit.Rider
	for _, j := range d.riderJobs(q, limit) {
		statement := j.messages.group.Ride(&j.messages.claim, p.ID, appended)
		if statement == nil {
			d.riderMissed(j)
			continue
		}
		riders = append(riders, &messageRider{Rider: statement, dispatcher: d, job: j})
	}
	return riders
}

// messageRider connects a claim in a flush to its waiting pop.
type messageRider struct {
	*delivery.Rider
	dispatcher *Dispatcher
	job        *Claim
}

// End implements commit.Rider.
func (r *messageRider) End(result *pg.Flushed, err error) (group int64, leased bool) {
	d := r.dispatcher
	group = r.job.Set.key.group
	if err == nil && result.Extended && r.Leased() {
		d.tasks.Go(func() { r.Rider.End(d.messageClaimDone(r.job)) })
		return group, true
	}

	d.riderMissed(r.job)
	if err == nil && result.Recovered || errors.Is(err, pg.ErrUnknownOutcome) {
		d.GiveBackClaim(r.job, nil)
	}
	return group, false
}

// riderJobs makes a claim for each of up to limit groups of the queue.
func (d *Dispatcher) riderJobs(q *catalog.Queue, limit int) (jobs []*Claim) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, s := range d.setsOf(q.History, q.ID) {
		if c := s.nextRider(); c != nil && len(jobs) < limit && !d.full() {
			jobs = append(jobs, d.messageJob(s, c, nil))
		}
	}
	return jobs
}
