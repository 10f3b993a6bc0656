package task

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
)

var (
	errChildTimeout  = errors.New("it has not ended within 90 days; check that its tasks have workers")
	errChildTooLarge = errors.New("its results exceed 16 MiB; return references, or end the flow with a job that " +
		"combines them")
)

// Child is what [Run] submits, with a result of type R: a Job[R], Jobs with a slice as their result, or a *Flow[R].
type Child[R any] interface {
	plans() []stagePlan
	// resultType is never called. It lets the compiler infer R.
	resultType(R)
}

func (j Job[R]) plans() []stagePlan { return []stagePlan{j.plan()} }

func (j Jobs[R]) plans() []stagePlan { return []stagePlan{j.plan()} }

func (f *Flow[R]) plans() []stagePlan { return f.stages }

func (*Flow[R]) resultType(R) {}

// Run submits a job or a flow once, suspends the handler's job until that has ended, and returns its result; see
// [ErrSuspended]. Unlike a handle's Result, it holds no worker or key meanwhile. The name follows the rules of [Step].
//
//	tracking, err := task.Run(ctx, "ship", ship.Job(parcel))
//
// The child is a flow, with the limits and grants of flows. It takes every option but FlowID, and is submitted with the
// client of the handler's app. Cancelling the handler's job cancels the child too, except with [Detach]. A
// child whose wait is abandoned, as in a [Race], goes on.
//
// If the child fails or is cancelled, the error wraps a *JobFailedError. If the handler returns that error, the job is
// dead-lettered, because a retry would get the same outcome.
func Run[R any](ctx context.Context, name string, child Child[R], options ...FlowOption) (result R, err error) {
	job := Current(ctx)
	if job == nil {
		return result, errNoHandler
	}

	flow := &Flow[R]{app: job.definition.app, stages: child.plans()}
	o := flowOptionsOf(options)
	if o.id != "" {
		return result, fmt.Errorf("%w: run %q: a child has an ID of its own; remove FlowID", client.ErrInvalid, name)
	}
	if err := flow.check(o); err != nil {
		return result, fmt.Errorf("run %q: %w", name, err)
	}

	use, err := begin(ctx, stepinfo.KindRun, name)
	if err != nil {
		return result, err
	}
	defer use.end()

	submit := func(wait client.JobStep) error {
		plan := client.FlowPlan{ID: wait.Flow, Name: o.name, OnFailure: o.onFailure, Awaited: true}
		return submitChild(use, flow, plan)
	}
	stored, err := use.await(client.StepRequest{Detach: o.detach}, submit)
	if err != nil {
		return result, err
	}

	result, err = childResult[R](stored)
	if err != nil {
		return result, worker.DeadLetter(fmt.Errorf("run %q: %w", name, err))
	}
	return result, nil
}

// submitChild interrupts the run if it fails.
func submitChild[R any](use *stepUse, flow *Flow[R], plan client.FlowPlan) error {
	// The job may be suspended for this child, so only the end of the run's own context stops the submit.
	r := use.run
	ctx, cancel := context.WithCancel(context.WithoutCancel(use.caller))
	defer cancel()
	stop := context.AfterFunc(r.ctx, cancel)
	defer stop()

	err := r.ctx.Err()
	if err == nil {
		_, err = outlast(ctx, func() (*FlowHandle[R], error) { return flow.send(ctx, plan) })
	}
	if err != nil {
		return r.interruptAfter(fmt.Errorf("run %q: %w", use.name, err))
	}
	return nil
}

// childResult is FlowHandle.Result for a wait that has ended.
func childResult[R any](stored client.JobStep) (result R, err error) {
	if stored.State == stepinfo.TimedOut {
		return result, errChildTimeout
	}

	var outcome stepinfo.FlowOutcome
	if err := json.Unmarshal(stored.Value, &outcome); err != nil {
		return result, fmt.Errorf("decode the outcome: %w", err)
	}
	jobs := make(Outcomes[json.RawMessage], len(outcome.Jobs))
	for i, job := range outcome.Jobs {
		jobs[i] = Outcome[json.RawMessage]{
			Task: job.Task, State: client.JobState(job.State), Result: job.Result, Error: job.Error,
		}
	}

	flow := client.Flow{State: client.FlowState(outcome.State)}
	if flow.State != client.FlowCompleted {
		if len(jobs) > 0 {
			flow.Failure = &client.FlowJob{Task: jobs[0].Task, State: jobs[0].State, Error: jobs[0].Error}
		}
		return result, failureOf(&flow)
	}
	if outcome.TooLarge {
		return result, errChildTooLarge
	}

	results, err := jobs.Results()
	if err != nil {
		return result, err
	}
	return decodeStage[R](results, outcome.Single)
}
