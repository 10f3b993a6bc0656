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
	if m == nil || m.stale || m.reservations.behind || len(s.pinned) > 0 || s.ready.Len() > 0 {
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
func (w *Dispatcher) riderMissed(j *Claim) {
	j.messages.claimed = delivery.Claimed{Incomplete: true, Drained: true}
	w.messageClaimEnded(j, nil)
}

// ExpectsRiders implements commit.Dispatcher.
func (w *Dispatcher) ExpectsRiders(q *catalog.Queue) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	keepsUp := func(s *ReadySet) bool { return s.messages != nil && !s.messages.reservations.behind }
	return slices.ContainsFunc(w.setsOf(q.History, q.ID), keepsUp)
}

// Riders implements commit.Dispatcher.
func (w *Dispatcher) Riders(q *catalog.Queue, p *catalog.Partition, appended *tail.Entry, limit int) []commit.Rider {
	var riders []commit.Rider
	for _, j := range w.riderJobs(q, limit) {
		statement := j.messages.group.Ride(&j.messages.claim, p.ID, appended)
		if statement == nil {
			w.riderMissed(j)
			continue
		}
		riders = append(riders, &messageRider{Rider: statement, dispatcher: w, job: j})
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
	w := r.dispatcher
	group = r.job.Set.key.group
	if err == nil && result.Extended && r.Leased() {
		w.crew.Go(func() { r.Rider.End(w.messageClaimDone(r.job)) })
		return group, true
	}

	w.riderMissed(r.job)
	if err == nil && result.Recovered || errors.Is(err, pg.ErrUnknownOutcome) {
		w.GiveBackClaim(r.job, nil)
	}
	return group, false
}

// riderJobs makes a claim for each of up to limit groups of the queue.
func (w *Dispatcher) riderJobs(q *catalog.Queue, limit int) (jobs []*Claim) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, s := range w.setsOf(q.History, q.ID) {
		if c := s.nextRider(); c != nil && len(jobs) < limit && !w.full() {
			jobs = append(jobs, w.messageJob(s, c, nil))
		}
	}
	return jobs
}
