package copyinfo

import (
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
)

// maxSubjectBytes is more than a credential can hold.
const maxSubjectBytes = 64 << 10

// states has those that each kind of step can be in.
var states = map[stepinfo.Kind][]stepinfo.State{
	stepinfo.KindStep:    {stepinfo.Completed},
	stepinfo.KindError:   {stepinfo.Failed},
	stepinfo.KindSleep:   {stepinfo.Waiting, stepinfo.Completed},
	stepinfo.KindSignal:  {stepinfo.Waiting, stepinfo.Completed, stepinfo.TimedOut},
	stepinfo.KindReceive: {stepinfo.Waiting, stepinfo.Completed, stepinfo.TimedOut},
	stepinfo.KindRetry:   {stepinfo.Waiting, stepinfo.Completed},
	stepinfo.KindPatch:   {stepinfo.Completed},
	stepinfo.KindRun:     {stepinfo.Completed, stepinfo.TimedOut}, // a child stays in its deployment
}

// Check refuses jobs, steps and signals that no broker could have stored. The error begins with the field.
func (r *Import) Check() error {
	_, isOfApp := taskinfo.AppOf(r.Queue)
	switch {
	case r.Queue == "":
		return errors.New("queue is required")
	case !isOfApp && r.hasAppState():
		return errors.New("queue must be APP.high, APP.normal or APP.low to have the state of tasks")
	case slices.ContainsFunc(r.Unique, func(value Unique) bool { return len(value.Owner) > maxSubjectBytes }),
		slices.ContainsFunc(r.Timers, func(timer Timer) bool { return len(timer.ProducerSub) > maxSubjectBytes }):
		return fmt.Errorf("owner and producerSub must have at most %d bytes", maxSubjectBytes)
	}

	for i := range r.Jobs {
		if err := r.Jobs[i].check(isOfApp && r.Group == taskinfo.Group); err != nil {
			return fmt.Errorf("jobs[%d]: %w", i, err)
		}
	}

	keys := map[uuid.UUID]bool{uuid.Nil: true}
	for i := range r.Steps {
		if keys[r.Steps[i].Key] {
			return fmt.Errorf("steps[%d] needs a key of its own", i)
		}
		keys[r.Steps[i].Key] = true
		if err := r.Steps[i].check(); err != nil {
			return fmt.Errorf("steps[%d]: %w", i, err)
		}
	}

	for i, signal := range r.Signals {
		if err := stepinfo.CheckName("name", signal.Name); err != nil {
			return fmt.Errorf("signals[%d]: %w", i, err)
		}
		if len(signal.Text) > jobinfo.MaxResultBytes || signal.StoredAt.IsZero() {
			return fmt.Errorf("signals[%d] needs storedAt, and a value of at most %d bytes", i, jobinfo.MaxResultBytes)
		}
	}
	return checkMailboxes(r.Mailboxes)
}

func (j *Job) check(isOfTask bool) error {
	switch {
	case j.Offset < 0 || min(j.Attempts, j.Failures, j.Expiries) < 0:
		return errors.New("offset and counts must not be negative")
	case j.Wait == "":
		return nil
	case !isOfTask || j.Key == uuid.Nil:
		return errors.New("wait needs a key, and the group tasks of an app's queue")
	default:
		return stepinfo.CheckName("wait", j.Wait)
	}
}

func (s *Step) checkFields() error {
	switch {
	case s.HasUndo && s.Kind != stepinfo.KindStep:
		return fmt.Errorf("%q has an undo, but is no step", s.Name)
	case s.Kind == stepinfo.KindReceive:
		return stepinfo.CheckTopics(s.Topics)
	case s.Signal != "":
		return stepinfo.CheckName("signal", s.Signal)
	default:
		return nil
	}
}

func (j JobSteps) check() error {
	if j.IsUndoing {
		return errors.New("a job that is being undone cannot be copied")
	}

	bytes := 0
	names := map[string]bool{}
	for i := range j.Steps {
		step := &j.Steps[i]
		if err := stepinfo.CheckName("name", step.Name); err != nil {
			return err
		}

		if err := step.checkFields(); err != nil {
			return err
		}

		switch {
		case names[step.Name]:
			return fmt.Errorf("the name %q appears twice", step.Name)
		case !slices.Contains(states[step.Kind], step.State):
			return fmt.Errorf("%q has a kind and state that cannot be copied", step.Name)
		case step.StartedAt.IsZero() || step.Kind.IsWait() == step.DueAt.IsZero():
			return fmt.Errorf("%q needs startedAt, and dueAt only if it is a wait", step.Name)
		}
		names[step.Name] = true
		bytes += len(step.Text)
	}

	// A wait that has begun gets its value beyond the limit, up to the size at which reads are refused.
	if j.Offset < 0 || len(j.Steps) > stepinfo.MaxSteps || bytes > 2*stepinfo.MaxBytes {
		return errors.New("the job has a negative offset, or exceeds the limits of steps")
	}
	return nil
}
