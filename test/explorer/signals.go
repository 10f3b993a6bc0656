package explorer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/testkit"
)

// send is one attempt to send the signal that a job waits for. Each has another value.
type send struct {
	value string
	span
	outcome outcome
	// isFirst says that the broker has stored this value, and not an earlier one.
	isFirst bool
}

// signalName is also that of a job in the other tenant's app with the same name.
func (j *job) signalName() string {
	const sequenceLength = len("zq000")
	return "paid:" + j.marker[sequenceLength:]
}

// isHeld reports whether the job waits for a signal that has not been sent.
func (j *job) isHeld() bool {
	return j.needsSignal() && len(j.course.sends) == 0
}

func (j *job) needsSignal() bool {
	return j.course != nil && j.course.duration == longTimeout && j.outcome != refused
}

func (t *turn) newWaitingJob(key string, timeout time.Duration) *job {
	return t.newSteppedJob(key, newCourse(stepinfo.KindSignal, timeout))
}

// submitHeld leaves the signal to the row "signal", or to the end of the round.
func submitHeld(t *turn) error {
	_, err := t.submit(t.newWaitingJob(theKey, longTimeout))
	return err
}

func submitHeldUnique(t *turn) error { return t.submitAsUnique(t.newWaitingJob("", longTimeout)) }

func submitAfterSignal(t *turn) error {
	j := t.newWaitingJob("", longTimeout)
	_ = t.signal(t.ctx, t.client, j) // the history has its outcome

	_, err := t.submit(j)
	return err
}

// submitRacingSignals sends two signals while the handler stores its wait and suspends the job.
func submitRacingSignals(t *turn) error {
	return t.submitAndSignal(t.newWaitingJob("", longTimeout), 0)
}

// submitLateSignals sends two signals just before or after the deadline.
func submitLateSignals(t *turn) error {
	return t.submitAndSignal(t.newWaitingJob("", shortTimeout), shortTimeout-raceWindow/2)
}

// raceWindow is about as long as a wait and its suspension take on a busy machine.
const raceWindow = 40 * time.Millisecond

func (t *turn) submitAndSignal(j *job, afterWait time.Duration) error {
	if err := t.submitUntilWait(j, afterWait); err != nil {
		return err
	}
	_ = t.signalTwice(j) // the history has their outcomes
	return nil
}

// submitUntilWait returns a little after the job's handler has reached its wait.
func (t *turn) submitUntilWait(j *job, afterWait time.Duration) error {
	if _, err := t.submit(j); err != nil {
		return err
	}
	t.locked(func() { t.settle(t.sending, accepted) })

	select {
	case <-j.course.reached:
		testkit.Pause(afterWait, afterWait+raceWindow)
	case <-time.After(tickLength): // the job is held up
	}
	return nil
}

// signalOldest wakes the job that has waited longest.
func signalOldest(t *turn) error {
	var j *job
	t.locked(func() { j = firstOf(t.jobs, (*job).isHeld) })

	switch {
	case j == nil:
		return errNothingToDo
	case t.variant == "twice":
		return t.signalTwice(j)
	}
	return t.signal(t.ctx, t.client, j)
}

// signalTwice sends two values at once, through two brokers if there are several.
func (t *turn) signalTwice(j *job) error {
	var senders sync.WaitGroup
	var failures [2]error
	for i := range failures {
		c := t.access.clients[(t.broker+i)%len(t.access.clients)]
		senders.Go(func() { failures[i] = t.signal(t.ctx, c, j) })
	}
	senders.Wait()
	return partly(errors.Join(failures[:]...))
}

func (q *sequence) signal(ctx context.Context, c *client.Client, j *job) error {
	s := &send{span: span{q.site.now(), never}}
	q.locked(func() {
		s.value = fmt.Sprint(j.signalMarker(), " ", len(j.course.sends))
		j.course.sends = append(j.course.sends, s)
	})

	isFirst, err := c.Signal(ctx, q.name, j.signalName(), encode(s.value))
	q.locked(func() {
		s.outcome, s.isFirst = outcomeOf(err), isFirst
		if s.outcome != unknown {
			s.end = q.site.now()
		}
	})
	q.note("the signal %q: first %t, error %v", s.value, isFirst, err)
	return err
}

// unsignalled returns the jobs that can wait for good unless their signal is sent now. An acknowledged signal is sent
// again only after a rewind, so a job that has missed it stays stuck.
func (q *sequence) unsignalled() (jobs []*job) {
	isAccepted := func(s *send) bool { return s.outcome == accepted }
	q.locked(func() {
		jobs = filter(q.jobs, func(j *job) bool {
			return j.needsSignal() && (q.ever(rewinds) || !slices.ContainsFunc(j.course.sends, isAccepted))
		})
	})
	return jobs
}

// sendLastSignals first requires all other jobs to end, because a suspended job holds no key and is no backlog.
func (q *sequence) sendLastSignals() bool {
	waiting := q.unsignalled()
	if len(waiting) == 0 {
		return true
	}
	if !q.drain(q.backlog) {
		return false
	}

	q.suspendedJobs()
	for _, j := range waiting {
		send := func(ctx context.Context, c *client.Client) error { return q.signal(ctx, c, j) }
		if !q.persist("send the signal of "+j.marker, send) {
			return false
		}
	}
	return true
}

// backlogWithSuspended is backlog, followed by the jobs that have yet to wake.
func (q *sequence) backlogWithSuspended(ctx context.Context) (string, error) {
	left, err := q.backlog(ctx)
	if left != "" || err != nil || !q.hasSteps() {
		return left, err
	}

	c := q.access.clients[q.access.anyBroker()]
	page, err := c.ListJobs(ctx, client.JobQuery{App: q.name, State: client.JobSuspended})
	if err != nil {
		return "", err
	}
	for i := range page.Rows {
		left += markerIn(page.Rows[i].Arguments) + " is suspended; "
	}
	return left, nil
}

func (q *sequence) hasSteps() (has bool) {
	q.locked(func() { has = slices.ContainsFunc(q.jobs, func(j *job) bool { return j.course != nil }) })
	return has
}

// suspendedJobs records the statuses of the held jobs, and returns those that are suspended.
func (q *sequence) suspendedJobs() (suspended []*job) {
	ctx, cancel := context.WithTimeout(q.site.t.Context(), tickLength)
	defer cancel()
	var held []*job
	q.locked(func() { held = filter(q.jobs, func(j *job) bool { return j.isHeld() && j.ref != nil }) })

	for _, j := range held {
		status, err := q.access.clients[q.access.anyBroker()].JobStatus(ctx, *j.ref)
		if errors.Is(err, client.ErrNotFound) {
			status = &client.JobStatus{State: client.JobUnknown}
		} else if err != nil {
			continue
		}

		q.note("%s is %s", j.marker, status.State)
		q.locked(func() { j.course.states = append(j.course.states, status.State) })
		if status.State == client.JobSuspended {
			suspended = append(suspended, j)
		}
	}
	return suspended
}

// noteEscapes records the jobs that were suspended before the step, and are no dead letters after it.
func (t *turn) noteEscapes(suspended []*job) {
	if len(suspended) == 0 || t.hasUnknownStep {
		return
	}
	letters, err := t.client.DeadLetters(t.ctx, client.DeadLetterQuery{Queue: t.queue, Group: t.group, Limit: 1000})
	if err != nil {
		return
	}

	for _, j := range suspended {
		isOfJob := func(letter client.DeadLetterMessage) bool { return markerIn(letter.Bytes()) == j.marker }
		if !slices.ContainsFunc(letters, isOfJob) {
			t.locked(func() { j.course.escapes = append(j.course.escapes, t.String()) })
		}
	}
}
