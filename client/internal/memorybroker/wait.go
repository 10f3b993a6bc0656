package memorybroker

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// A suspended job stays open, and is due at the first deadline of its waits. It holds no key until then, but keeps its
// place in its key's order. Waking makes it due at once.

func (b *Broker) beginWait(s *step, request client.StepRequest) {
	s.State = stepinfo.Waiting
	s.EndedAt = time.Time{}
	s.Value = request.Value
	s.Signal = request.Signal
	s.Topics = request.Topics
	s.deadline = b.now + stepinfo.MaxWait
	if request.TimeoutMs != nil {
		s.deadline = b.now + time.Duration(*request.TimeoutMs)*time.Millisecond
	}
	s.DueAt = b.began.Add(s.deadline)

	if s.Kind == stepinfo.KindRun {
		s.Flow = uuid.NewString()
		s.isDetached = request.Detach
		b.parents[s.Flow] = s
	}
	if sent := b.keptSignal(signalOf(s)); s.Kind == stepinfo.KindSignal && sent != nil {
		b.endStep(s, stepinfo.Completed, sent.value)
	}
}

// overSince returns when a wait has ended, or has got the reason to end at its next request.
func (b *Broker) overSince(s *step) (_ time.Duration, isOver bool) {
	if !s.isWaiting() {
		return s.EndedAt.Sub(b.began), true
	}
	if at := s.firstMessage(); at >= 0 {
		return s.job.mailbox[at].sentAt, true
	}
	return s.deadline, s.deadline <= b.now
}

func (b *Broker) isOver(s *step) bool {
	_, isOver := b.overSince(s)
	return isOver
}

// endIfOverdue ends a wait whose deadline has passed, unless a message has come in time for it.
func (b *Broker) endIfOverdue(s *step) {
	switch {
	case !s.isWaiting(), s.deadline > b.now, s.firstMessage() >= 0:
	case s.Kind == stepinfo.KindSleep, s.Kind == stepinfo.KindRetry:
		b.endStep(s, stepinfo.Completed, s.Value)
	default:
		b.endStep(s, stepinfo.TimedOut, nil)
	}
}

// cancelChildren cancels the flows that a cancelled job waits for, and so their children in turn.
func (b *Broker) cancelChildren(j *job) {
	for _, s := range slices.Clone(j.steps) {
		if f := b.flows[s.Flow]; f != nil && s.isWaiting() && !s.isDetached {
			b.cancelFlow(f)
		}
	}
}

// tellParent completes the wait for a flow that has ended, if there is one.
func (b *Broker) tellParent(f *flow) {
	if s := b.parents[f.plan.ID]; s != nil {
		value, _ := json.Marshal(f.outcome()) // the results are valid JSON
		b.completeWait(s, value)
	}
}

func (f *flow) outcome() stepinfo.FlowOutcome {
	last := len(f.plan.Stages) - 1
	outcome := stepinfo.FlowOutcome{State: string(f.state), Single: f.plan.Stages[last].Single}

	var rows []client.FlowJob
	if f.state == client.FlowCompleted {
		rows = f.page(last).Rows
	} else if failure := f.status().Failure; failure != nil {
		rows = append(rows, *failure)
	}

	size := 0
	for _, row := range rows {
		size += len(row.Result) + len(row.Error)
		job := stepinfo.JobOutcome{Task: row.Task, State: string(row.State), Result: row.Result, Error: row.Error}
		outcome.Jobs = append(outcome.Jobs, job)
	}
	if size > stepinfo.MaxOutcomeBytes {
		outcome.Jobs = nil
		outcome.TooLarge = true
	}
	return outcome
}

// completeWait gives a wait its value unless the deadline has passed, and wakes a job that is suspended for it.
func (b *Broker) completeWait(s *step, value json.RawMessage) {
	if !s.isWaiting() || s.deadline <= b.now {
		return
	}

	b.endStep(s, stepinfo.Completed, value)
	b.resumeIfOver(s.job)
}

// resumeIfOver wakes a suspended job if one of its waits is over, and tells a running one to look at them.
func (b *Broker) resumeIfOver(j *job) {
	if slices.ContainsFunc(j.waits, b.isOver) {
		j.due = min(j.due, b.now)
	}
	b.notify()
}

type suspendRequest struct {
	client.StepRef
	Names []string
}

// serveSuspend ends the lease. The suspension takes effect when the handler has returned.
func (b *Broker) serveSuspend(request suspendRequest) (any, error) {
	j, err := b.leasedJob(request.StepRef)
	if err != nil {
		return nil, err
	}
	if j.isUndoing() {
		return nil, errUndoing
	}

	if request.Names == nil {
		request.Names = []string{request.Name}
	}
	waits, err := j.waitsNamed(request.Names)
	if err != nil {
		return nil, err
	}

	j.lease = ""
	j.waits = waits
	return map[string]bool{"suspended": !slices.ContainsFunc(waits, b.isOver) && !j.isCancelled}, nil
}

func (j *job) waitsNamed(names []string) ([]*step, error) {
	waits := make([]*step, len(names))
	for i, name := range names {
		waits[i] = j.stepNamed(name)
		if waits[i] == nil || !waits[i].Kind.IsWait() {
			return nil, fmt.Errorf("the job has no wait named %q", name)
		}
	}
	return waits, nil
}

// suspend acts on a run that has asked for its suspension.
func (b *Broker) suspend(j *job) {
	switch {
	case j.isCancelled:
		b.giveUp(j, client.JobCancelled)
	case slices.ContainsFunc(j.waits, b.isOver):
		b.resumeAt(j, b.now)
	default:
		b.resumeAt(j, slices.MinFunc(j.waits, byDeadline).deadline)
	}
}

// wake ends a suspension, and the waits that are overdue by then.
func (b *Broker) wake(j *job) {
	for _, s := range slices.SortedStableFunc(slices.Values(j.waits), byDeadline) {
		b.endIfOverdue(s)
	}
	j.waits = nil
}

func byDeadline(a, b *step) int { return cmp.Compare(a.deadline, b.deadline) }

func (b *Broker) resumeAt(j *job, due time.Duration) {
	j.due = due
	b.notify()
}

func (j *job) isSuspended(now time.Duration) bool { return j.waits != nil && j.due > now }

// awaitsChild reports whether only another job, or the passing of 90 days, can wake the job.
func (j *job) awaitsChild(now time.Duration) bool {
	isOther := func(s *step) bool { return s.Kind != stepinfo.KindRun }
	return j.isSuspended(now) && !slices.ContainsFunc(j.waits, isOther)
}
