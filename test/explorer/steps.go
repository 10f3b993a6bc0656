package explorer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"waggle/client"
	"waggle/client/task"
	"waggle/internal/domain/stepinfo"
)

// course is what a job with steps does before its handler's verdict: a step, perhaps a wait, and another step.
// The sequence's mutex guards its slices.
type course struct {
	// wait is empty for a job that only takes the two steps.
	wait stepinfo.Kind
	// duration is the length of a sleep, or the timeout of a wait for a signal.
	duration time.Duration
	// child is what a wait of the kind run submits. It is one job if it has one stage.
	child *flow
	// catches says that the handler begins with a step that fails, and goes on.
	catches bool
	// isDetached says that the child outlives the job's cancellation.
	isDetached bool
	// hasUndos says that both steps have one.
	hasUndos bool
	// reached gets a value when a handler is about to wait.
	reached chan struct{}

	calls []*call
	sends []*send
	// mail has the messages to the job, in order.
	mail  []*send
	undos []*undo
	// states are the statuses that the job had while it waited for a signal that had not been sent.
	states []client.JobState
	// escapes names the steps that should have made the suspended job a dead letter, and have not.
	escapes []string
	// restarts has the beginnings of the replays that were told to forget the job's steps.
	restarts []moment
}

// call is one use of a step or a wait by a handler.
type call struct {
	name string
	run  *run
	span
	// computed is what the step's function has returned, or empty if that has not run.
	computed string
	// value is what the handler was given, or empty after an error or a suspension.
	value string
}

// The names of calls. A wait for a signal is stored under the signal's name.
const failingStep, firstStep, theWait, lastStep = "failing", "first", "wait", "last"

// The values of waits that have none of their own.
const timeIsUp, childFailed = "time is up", "the child has failed"

const (
	// sleepTime lets several steps of the sequence meet a sleeping job.
	sleepTime = 2 * time.Second
	// shortTimeout passes within a step. longTimeout never passes, even after a step of the clock.
	shortTimeout, longTimeout = 300 * time.Millisecond, 24 * time.Hour
)

func newCourse(wait stepinfo.Kind, duration time.Duration) *course {
	return &course{wait: wait, duration: duration, reached: make(chan struct{}, 1)}
}

// newSteppedJob is newJob for a job with a course.
func (t *turn) newSteppedJob(key string, c *course) *job {
	j := t.newJob(key)
	t.locked(func() { j.course = c })
	return j
}

func submitSteps(t *turn) error {
	_, err := t.submit(t.newSteppedJob(theKey, newCourse("", 0)))
	return err
}

func submitSleeper(t *turn) error {
	_, err := t.submit(t.newSteppedJob(theKey, newCourse(stepinfo.KindSleep, sleepTime)))
	return err
}

// submitCatcher sends a job that must get the same error again after its sleep.
func submitCatcher(t *turn) error {
	c := newCourse(stepinfo.KindSleep, sleepTime/2)
	c.catches = true
	_, err := t.submit(t.newSteppedJob(theKey, c))
	return err
}

// submitSleepingFlow has a job that sleeps in each of the first two stages.
func submitSleepingFlow(t *turn) error {
	f := t.newFlow()
	t.locked(func() {
		f.stages[0][0].course = newCourse(stepinfo.KindSleep, sleepTime/2)
		f.stages[1][0].course = newCourse(stepinfo.KindSleep, sleepTime/2)
	})
	return t.submitFlow(f)
}

// submitParentOfJob gives the step's handler to both jobs.
func submitParentOfJob(t *turn) error {
	parent := t.newSteppedJob(theKey, newCourse(stepinfo.KindRun, 0))
	child := t.newJob(theKey) // it can start only if its parent has released the key
	child.handler = parent.handler
	return t.submitWithChild(parent, t.addFlow([][]*job{{child}}))
}

func submitParentOfFlow(t *turn) error { return t.submitWithFlow(newCourse(stepinfo.KindRun, 0)) }

func submitParentOfDetachedFlow(t *turn) error {
	c := newCourse(stepinfo.KindRun, 0)
	c.isDetached = true
	return t.submitWithFlow(c)
}

// submitWithFlow has a sleep in the child, so that later steps of the sequence can meet the waiting parent.
func (t *turn) submitWithFlow(c *course) error {
	parent := t.newSteppedJob("", c)
	child := t.newFlow()
	t.locked(func() { child.stages[0][0].course = newCourse(stepinfo.KindSleep, sleepTime/2) })
	child.stages[1][0].handler = parent.handler
	return t.submitWithChild(parent, child)
}

func (t *turn) submitWithChild(parent *job, child *flow) error {
	t.locked(func() { parent.course.child, child.parent = child, parent })
	t.sending = t.sending[:1]

	_, err := t.submit(parent)
	return err
}

// follow takes a job through its course.
func (w *taskWorker) follow(ctx context.Context, j *job, r *run) error {
	if err := w.begin(ctx, j, r); err != nil {
		return err
	}
	if j.course.wait != "" {
		if err := w.record(j, r, theWait, func(*call) (string, error) { return w.await(ctx, j) }); err != nil {
			return err
		}
	}
	if err := w.step(ctx, j, r, lastStep); err != nil {
		return err
	}
	return ctx.Err() // a run that has timed out meanwhile is a failure
}

// begin takes the first step. A caught error counts as a value only after that, because it is stored only then.
func (w *taskWorker) begin(ctx context.Context, j *job, r *run) error {
	if !j.course.catches {
		return w.step(ctx, j, r, firstStep)
	}

	return w.record(j, r, failingStep, func(c *call) (string, error) {
		_, caught := task.Step(ctx, failingStep, func(context.Context) (string, error) {
			return "", errors.New(w.compute(j, c))
		})
		if err := w.step(ctx, j, r, firstStep); err != nil {
			return "", err
		}
		return fmt.Sprint(caught), nil
	})
}

// noteSuspension takes the outcome of a request to suspend a job. If that fails, so can the attempt, after its handler.
func (q *sequence) noteSuspension(response *http.Response, err error) {
	if err == nil && response.StatusCode < http.StatusInternalServerError {
		return
	}
	failure := endsSuspensions
	failure.end = q.site.now()
	q.locked(func() { q.permits = append(q.permits, &failure) })
}

// verdictAfter returns the verdict of a run that has not reached the end of its course.
func verdictAfter(err error) verdict {
	if errors.Is(err, task.ErrSuspended) || errors.Is(err, task.ErrUndoing) {
		return suspend
	}
	return fail
}

func (w *taskWorker) step(ctx context.Context, j *job, r *run, name string) error {
	return w.record(j, r, name, func(c *call) (string, error) {
		var options []task.StepOption[string]
		if j.course.hasUndos {
			options = append(options, w.undoOf(j, name))
		}
		return task.Step(ctx, name, func(context.Context) (string, error) { return w.compute(j, c), nil }, options...)
	})
}

// compute returns another value for each call.
func (w *taskWorker) compute(j *job, c *call) string {
	w.locked(func() { c.computed = fmt.Sprint(j.stepMarker(), " ", c.name, " ", c.begin) })
	return c.computed
}

// record adds a call to the history before it is made.
func (w *taskWorker) record(j *job, r *run, name string, do func(*call) (string, error)) error {
	c := &call{name: name, run: r, span: span{w.site.now(), never}}
	w.locked(func() { j.course.calls = append(j.course.calls, c) })

	value, err := do(c)
	if err != nil {
		w.note("%s, call %s: %v", j.marker, name, err)
		return err
	}
	w.locked(func() { c.value, c.end = value, w.site.now() })
	w.note("%s, call %s: %q, computed: %t", j.marker, name, value, c.computed != "")
	return nil
}

// await turns each outcome of the job's wait into a value.
func (w *taskWorker) await(ctx context.Context, j *job) (string, error) {
	select {
	case j.course.reached <- struct{}{}:
	default:
	}

	switch j.course.wait {
	case stepinfo.KindSleep:
		return timeIsUp, task.Sleep(ctx, theWait, j.course.duration)
	case stepinfo.KindReceive:
		return receiveAll(ctx, mailCount)
	case aRace:
		return race(ctx, j.course)
	case stepinfo.KindSignal:
		value, err := task.WaitFor[string](ctx, j.signalName(), j.course.duration)
		if errors.Is(err, task.ErrSignalTimeout) {
			return timeIsUp, nil
		}
		return value, err
	}

	result, err := w.runChild(ctx, j.course)
	if _, hasFailed := errors.AsType[*task.JobFailedError](err); hasFailed {
		return childFailed, nil
	}
	return result, err
}

func (w *taskWorker) runChild(ctx context.Context, c *course) (string, error) {
	var options []task.FlowOption
	if c.isDetached {
		options = append(options, task.Detach())
	}

	f := c.child
	if len(f.stages) == 1 {
		return task.Run(ctx, theWait, w.jobOf(f.stages[0][0]), options...)
	}
	results, err := task.Run(ctx, theWait, w.flowOf(f), options...)
	return "results: " + strings.Join(results, " "), err
}

// noteChild learns the ID of a child from the delivery of one of its jobs, because the SDK does not show it.
func (w *taskWorker) noteChild(f *flow, delivery *task.Delivery) {
	id, _, isInFlow := strings.Cut(delivery.Headers["waggle-flow"], "/")
	if !isInFlow {
		return
	}

	w.locked(func() {
		if f.id == "" {
			f.id = id
			w.settle(slices.Concat(f.stages...), accepted)
		}
		f.hasOtherID = f.hasOtherID || f.id != id
	})
}

// replayWithRestart replays the newest dead letter, or all of them, and forgets their steps.
func replayWithRestart(t *turn) error {
	letter, err := t.newestDeadLetter()
	if err != nil {
		return err
	}

	arguments := list("dlq", "replay", "--restart", letter.ID, "--scope", t.variant)
	if t.variant == "all" {
		arguments = list("dlq", "replay", "--restart", "--queue", t.queue, "--all", "--scope", "group")
	}
	began := t.site.now()
	if _, err := t.command("", arguments...); err != nil {
		return err
	}

	t.locked(func() {
		j := t.find(markerIn(letter.Bytes()))
		if j != nil && j.course != nil && !t.hasUnknownStep {
			j.course.restarts = append(j.course.restarts, began)
		}
	})
	return nil
}
