package memorybroker

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/stepinfo"
)

// maxShownValue is a broker's limit for the value of a step in a status.
const maxShownValue = 4 << 10

var (
	errLeaseLost = &conflict{code: "lease_lost", text: "the lease does not hold the job"}
	errCancelled = &conflict{code: "job_cancelled", text: "the job has been cancelled"}
	errStepLimit = &conflict{
		code: "step_limit",
		text: "a job may have at most 1,000 steps and waits, with 32 MiB of values; split it into several jobs",
	}
)

// step is a stored step or wait. Its times are those of the simulated clock.
type step struct {
	client.JobStep
	job *job
	// deadline is DueAt as the time since the start.
	deadline time.Duration
	// hasUndo is that of the request.
	hasUndo bool
	// isDetached says that the job's cancellation does not reach the child.
	isDetached bool
}

func (s *step) isWaiting() bool { return s.State == stepinfo.Waiting }

// stepNamed returns nil if the job has no such step or wait.
func (j *job) stepNamed(name string) *step {
	at := slices.IndexFunc(j.steps, func(s *step) bool { return s.Name == name })
	if at < 0 {
		return nil
	}
	return j.steps[at]
}

// copySteps returns nil if the job has none.
func (j *job) copySteps() (steps []client.JobStep) {
	for _, s := range j.steps {
		copied := s.JobStep
		copied.Value = bytes.Clone(s.Value)
		steps = append(steps, copied)
	}
	return steps
}

// shownSteps returns the steps of a status.
func (j *job) shownSteps() []client.JobStep {
	steps := append(j.copySteps(), j.undoSteps()...)
	for i := range steps {
		if len(steps[i].Value) > maxShownValue {
			steps[i].Value = nil
			steps[i].ValueOmitted = true
		}
	}
	return steps
}

// storedBytes returns the size of the job's values and unread messages.
func (j *job) storedBytes() (size int) {
	for _, s := range j.steps {
		size += len(s.Value)
	}
	for _, m := range j.mailbox {
		size += len(m.value)
	}
	return size
}

func (j *job) hasRoomFor(value json.RawMessage) bool {
	return len(j.steps) < stepinfo.MaxSteps && j.storedBytes()+len(value) <= stepinfo.MaxBytes
}

func (b *Broker) serveSteps(r *http.Request) (any, error) {
	list := client.StepList{Workflows: true}
	j := b.byID[r.FormValue("idempotencyKey")]
	switch {
	case j == nil:
	case j.isUndoing():
		return nil, errUndoing
	default:
		list.Steps = j.copySteps()
	}
	return list, nil
}

func (b *Broker) serveStep(request client.StepRequest) (any, error) {
	j, err := b.leasedJob(request.StepRef)
	if err != nil {
		return nil, err
	}

	s := j.stepNamed(request.Name)
	switch {
	case j.isUndoing():
		return nil, errUndoing
	case j.isCancelled && (request.Kind.IsWait() || s != nil):
		return nil, errCancelled
	case s == nil && !j.hasRoomFor(request.Value):
		return nil, errStepLimit
	case s == nil:
		s = b.addStep(j, request)
	case s.Kind != request.Kind:
		text := fmt.Sprintf("%q is stored with the kind %s; choose another name", s.Name, s.Kind)
		return nil, &conflict{code: "step_kind_mismatch", text: text}
	case s.Kind == stepinfo.KindRetry && request.Value != nil:
		b.beginWait(s, request)
	case !s.isWaiting() && s.Kind.IsWait():
		s.moveToEnd() // the handler learns of its end only now
	}

	b.takeMessage(s)
	b.endIfOverdue(s)
	if !s.isWaiting() {
		j.moveEndedToEnd(request.Pending)
	}
	if j.isCancelled {
		return nil, errCancelled
	}
	return s.JobStep, nil
}

// moveEndedToEnd lists the named waits that have ended after all other outcomes.
func (j *job) moveEndedToEnd(names []string) {
	for _, s := range slices.Clone(j.steps) {
		if !s.isWaiting() && slices.Contains(names, s.Name) {
			s.moveToEnd()
		}
	}
}

func (b *Broker) leasedJob(ref client.StepRef) (*job, error) {
	j := b.byID[ref.IdempotencyKey]
	if j == nil || j.lease == "" || j.lease != ref.LeaseID {
		return nil, errLeaseLost
	}
	return j, nil
}

func (b *Broker) addStep(j *job, request client.StepRequest) *step {
	took := time.Duration(request.DurationMs) * time.Millisecond
	s := &step{job: j, hasUndo: request.Undo}
	s.JobStep = client.JobStep{Name: request.Name, Kind: request.Kind, StartedAt: b.began.Add(b.now - took)}
	j.steps = append(j.steps, s)

	switch {
	case s.Kind.IsWait():
		b.beginWait(s, request)
	case s.Kind == stepinfo.KindError:
		b.endStep(s, stepinfo.Failed, request.Value)
	default:
		b.endStep(s, stepinfo.Completed, request.Value)
	}
	return s
}

func (b *Broker) endStep(s *step, state stepinfo.State, value json.RawMessage) {
	s.State = state
	s.Value = value
	s.EndedAt = b.began.Add(b.now)
	s.moveToEnd()
}

// moveToEnd keeps a job's steps in the order in which they have ended.
func (s *step) moveToEnd() {
	others := slices.DeleteFunc(s.job.steps, func(other *step) bool { return other == s })
	s.job.steps = append(others, s)
}
