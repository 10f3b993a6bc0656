package explorer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"waggle/client"
	"waggle/client/task"
	"waggle/client/worker"
)

// submit sends a job of the task "run" through the SDK.
func (t *turn) submit(j *job, options ...task.SendOption) (duplicate bool, _ error) {
	return t.submitAs("run", j, options...)
}

func (t *turn) submitAs(name string, j *job, options ...task.SendOption) (duplicate bool, _ error) {
	j.resent, j.isOfOtherTask = true, name == otherTask
	options = append(options, task.WithHeader("waggle-topic", j.topic()))
	if j.key != "" {
		options = append(options, task.WithKey(j.key))
	}

	app := task.NewApp(t.name, task.Config{Client: t.client, Logger: silent})
	remote := task.Remote[arguments, string](app, name, t.limitOptions(app, name)...)
	handle, err := remote.Submit(t.ctx, j.arguments(smallPayload), options...)
	if err != nil {
		return false, err
	}

	restored, err := t.client.Job(handle.String())
	if err != nil {
		return false, partly(err)
	}
	j.ref, j.handle = new(restored.Ref()), handle.String()
	// Only the handle of a delayed or spooled job needs the message ID beside the transaction ID.
	j.spooled = !j.late && j.ref.MessageID != ""
	j.late = j.late || j.spooled
	return handle.Duplicate, nil
}

func submitTask(t *turn) error {
	_, err := t.submit(t.newJob(theKey))
	return err
}

func submitDelayedTask(t *turn) error {
	j := t.newJob("")
	j.late = true
	_, err := t.submit(j, task.WithDelay(delay))
	return err
}

func submitUrgentTask(t *turn) error {
	j := t.newJob("")
	j.elsewhere = true
	_, err := t.submit(j, task.WithPriority(task.High))
	return err
}

const uniqueValue = "only one"

func submitUnique(t *turn) error { return t.submitAsUnique(t.newJob("")) }

func (t *turn) submitAsUnique(j *job) error {
	j.unique = true
	duplicate, err := t.submit(j, task.WithUnique(uniqueValue))
	if duplicate {
		j.outcome, j.ref = refused, nil
	}
	return err
}

func submitDebounced(t *turn) error {
	j := t.newJob("")
	j.late = true
	_, err := t.submit(j, task.WithUnique("debounced"), task.WithDebounce(delay))
	j.ref = nil // several jobs share the handle
	return err
}

func declareCron(t *turn) error {
	_, err := t.client.DeclareApp(t.ctx, t.name, client.TaskSchedule{Task: "tick", Cron: "@every 1s"})
	return err
}

// newFlow adds a flow of three stages to the history. The step's handler runs one job in each of the first two.
func (t *turn) newFlow() *flow {
	stages := [][]*job{{t.newJob(""), t.newJob(theKey)}, {t.newJob(theKey)}, {t.newJob("")}}
	stages[1][0].handler = stages[0][0].handler
	return t.addFlow(stages)
}

func (t *turn) addFlow(stages [][]*job) *flow {
	f := &flow{stages: stages}
	for _, j := range slices.Concat(f.stages...) {
		j.flow, j.late = f, true
	}
	t.locked(func() { t.flows = append(t.flows, f) })
	return f
}

func submitStoppingFlow(t *turn) error { return t.submitFlow(t.newFlow()) }

func submitContinuingFlow(t *turn) error {
	f := t.newFlow()
	f.continues = true
	return t.submitFlow(f)
}

// submitFlowOfTwoQueues begins in the side queue, so that the sequence's own queue has only jobs that wait.
func submitFlowOfTwoQueues(t *turn) error {
	f := t.newFlow()
	for _, j := range f.stages[0] {
		j.elsewhere, j.key = true, ""
	}
	return t.submitFlow(f)
}

func (t *turn) submitFlow(f *flow) error {
	f.id = "flow-" + f.stages[0][0].transactionID()

	planned := client.FlowPlan{ID: f.id}
	if f.continues {
		planned.OnFailure = "continue"
	}
	for _, jobs := range f.stages {
		var stage client.PlannedStage
		for _, j := range jobs {
			queue := t.queue
			if j.elsewhere {
				queue = t.sideQueue()
			}
			stage.Jobs = append(stage.Jobs, client.PlannedJob{
				Queue: queue, Group: t.group, Key: j.key, Headers: j.headers(), Payload: j.payload(),
			})
		}
		planned.Stages = append(planned.Stages, stage)
	}

	_, _, err := t.client.SubmitFlow(t.ctx, planned)
	return err
}

// submitParent sends a job whose handler submits a flow in each attempt. The flow must start once.
func submitParent(t *turn) error {
	parent := t.newJob("")
	parent.child = t.newFlow()
	t.sending = t.sending[:1]

	_, err := t.submit(parent)
	return err
}

// taskWorker is one process of an app's worker.
type taskWorker struct {
	*sequence
	app  *task.App
	run  *task.Task[arguments, string]
	idle *task.Task[task.None, task.None]
	// crash ends the worker without another request.
	crash func()
}

func consumeTasks(ctx context.Context, q *sequence) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	network := &watcher{sequence: q}
	c := q.access.connect(q.access.token, &http.Client{Transport: network}, q.site.urls...)

	w := &taskWorker{sequence: q, crash: func() {
		network.crashed.Store(true)
		cancel()
	}}
	config := task.Config{
		Client: c, Concurrency: 4, Lease: leaseTime, StopTimeout: 100 * time.Millisecond, Logger: silent,
	}
	w.app = task.NewApp(q.name, config)
	w.run = w.define(w.app, "run")
	w.idle = task.Define(w.app, "idle", func(context.Context, task.None) (task.None, error) { return task.None{}, nil })
	task.Define(w.app, "tick", w.tick)

	apps := []*task.App{w.app}
	if q.script.uses("task-other") || q.script.uses("task-both") || q.sharesLimit() {
		apps = append(apps, task.NewApp(q.name, config))
		w.define(apps[1], otherTask)
	}

	var running sync.WaitGroup
	for _, app := range apps {
		running.Go(func() {
			defer cancel()
			if err := app.Run(ctx); err != nil {
				q.note("the worker has ended: %v", err)
			}
		})
	}
	running.Wait()
}

func (w *taskWorker) define(app *task.App, name string) *task.Task[arguments, string] {
	options := append(w.limitOptions(app, name), task.Timeout(leaseTime))
	return task.Define(app, name, w.handle, options...)
}

var errHandler = errors.New("the handler has failed")

func (w *taskWorker) handle(ctx context.Context, args arguments) (string, error) {
	delivery := task.Current(ctx)
	seen := run{messageID: delivery.ID, idempotencyKey: delivery.IdempotencyKey, isCopy: isReplayedCopy(delivery)}
	j, r := w.receive([]byte(args.Marker), seen)
	if j.flow != nil && j.flow.parent != nil {
		w.noteChild(j.flow, delivery)
	}
	if j.course != nil {
		if err := w.follow(ctx, j, r); err != nil {
			w.revise(r, verdictAfter(err))
			return "", err
		}
	}
	if j.child != nil {
		if err := w.submitChild(ctx, j.child); err != nil {
			w.revise(r, fail)
			return "", err
		}
	}

	switch r.verdict {
	case fail:
		return "", w.errorOf(j)
	case reject:
		return "", worker.DeadLetter(w.errorOf(j))
	case snooze:
		return "", worker.Snooze(snoozeTime)
	case extend:
		_ = delivery.Progress(j.result()) // it fails only for an invalid value
		wait(ctx, leaseTime/2)
	case hang:
		w.revise(r, fail)
		<-ctx.Done()
		return "", ctx.Err()
	case crash:
		w.crash()
		return "", errHandler
	}
	return j.result(), nil
}

// errorOf returns an error that is as secret as the job's result, unless release 0.7.0 may store it in clear.
func (w *taskWorker) errorOf(j *job) error {
	if w.site.setup.needsPrevious {
		return errHandler
	}
	return fmt.Errorf("%w: %s", errHandler, j.result())
}

func (w *taskWorker) jobOf(j *job) task.Job[string] {
	options := []task.SendOption{task.WithHeader("waggle-topic", j.topic())}
	if j.key != "" {
		options = append(options, task.WithKey(j.key))
	}
	return w.run.Job(j.arguments(0), options...)
}

func (w *taskWorker) flowOf(f *flow) *task.Flow[[]string] {
	var stages []task.Jobs[string]
	for _, jobs := range f.stages {
		var stage task.Jobs[string]
		for _, j := range jobs {
			stage = append(stage, w.jobOf(j))
		}
		stages = append(stages, stage)
	}

	planned := task.NewFlow(w.app, stages[0])
	for _, stage := range stages[1:] {
		planned = task.Then(planned, stage)
	}
	return planned
}

func (w *taskWorker) submitChild(ctx context.Context, f *flow) error {
	handle, err := w.flowOf(f).Submit(ctx)
	if err != nil {
		return fmt.Errorf("submit the flow: %w", err)
	}
	w.locked(func() {
		f.id = handle.String()
		w.settle(slices.Concat(f.stages...), accepted)
	})
	return nil
}

// tick submits an equal flow for each tick. Only a retry of the same tick may find it.
func (w *taskWorker) tick(ctx context.Context, _ task.None) (task.None, error) {
	id := task.Current(ctx).ID
	var isRetry bool
	w.locked(func() {
		isRetry = w.tickJobs[id]
		w.tickJobs[id] = true
	})

	handle, err := task.NewFlow(w.app, w.idle.Job(task.None{})).Submit(ctx)
	if err == nil && handle.Duplicate && !isRetry {
		w.locked(func() { w.duplicateTicks = append(w.duplicateTicks, id) })
	}
	return task.None{}, err
}
