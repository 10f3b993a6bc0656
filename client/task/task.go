package task

import (
	"context"
	"errors"
	"fmt"
	"math"
	"reflect"
	"sync"
	"time"

	"waggle/client/internal/jobrules"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

const defaultTimeout = 10 * time.Minute

// None is the type of a task's arguments or result if it has none.
type None = struct{}

// Task is a named function with arguments A and result R. It is safe for concurrent use.
//
// Both follow the rules of encoding/json, and A must encode as an object. Arguments that would arrive with another
// value are refused, and such a result dead-letters the job. A job with a field that A lacks fails its attempt, except
// with [IgnoreUnknownArgs]. Missing fields stay zero. If A has the method Validate() error, senders and workers call
// it: invalid arguments are refused or dead-lettered.
type Task[A, R any] struct {
	definition *definition
}

// definition is a task without its types.
type definition struct {
	app            *App
	name           string
	priority       Priority
	cron, timezone string
	catchUp        string
	noOverlap      bool
	rules          jobrules.Rules
	// ignoresUnknownArgs is set by IgnoreUnknownArgs.
	ignoresUnknownArgs bool
	// limits are in the order of their declaration, without defaults. limitErr is set if Limited has refused one.
	limits   taskinfo.Limits
	limitErr error
	// limitsWithDefaults can call methods of A, so it is not called while packages are initialized.
	limitsWithDefaults func() taskinfo.Limits
	// argsType is A.
	argsType reflect.Type
	// run is nil for a remote task.
	run func(context.Context, *Delivery) error
}

// Define adds a task to an app, before App.Run. It panics if the name is invalid or taken, or an option is invalid.
//
// An error or a panic of the handler retries the job; see also worker.RetryAfter, worker.Snooze and worker.DeadLetter.
// A result that cannot be encoded or exceeds 4 MiB dead-letters it. The context is for [Current], [Previous] and
// [Step], and ends with the cause worker.ErrHandlerTimeout, worker.ErrJobCancelled or client.ErrLeaseLost.
func Define[A, R any](
	app *App, name string, handler func(context.Context, A) (R, error), options ...Option,
) *Task[A, R] {
	if handler == nil {
		panic(fmt.Errorf("define task %q: the handler is nil; use task.Remote for a task that runs elsewhere", name))
	}

	d := newDefinition[A](app, name, options)
	d.run = func(ctx context.Context, job *Delivery) error { return callHandler(ctx, d, job, handler) }
	d.rules.Describe = func(err error) string { return describe(err, frameOf(handler)) }
	app.add(d)
	return &Task[A, R]{definition: d}
}

// Remote is Define for a task that another program runs, with that program's retries and timeout. This app's workers
// leave its jobs to others. If the task has limits there, repeat them here with [Limited].
// It panics if it gets Retries, Backoff, Timeout or IgnoreUnknownArgs, which only that program can apply.
func Remote[A, R any](app *App, name string, options ...Option) *Task[A, R] {
	d := newDefinition[A](app, name, options)
	hasRules := d.rules.RetryLimit != nil || d.rules.Backoff != nil || d.rules.Timeout != defaultTimeout
	if hasRules || d.ignoresUnknownArgs {
		panic(fmt.Errorf("define task %q: Retries, Backoff, Timeout and IgnoreUnknownArgs have no effect on a "+
			"remote task; set them in the program that runs it", name))
	}

	app.add(d)
	return &Task[A, R]{definition: d}
}

// Name returns the task's name.
func (t *Task[A, R]) Name() string { return t.definition.name }

func newDefinition[A any](app *App, name string, options []Option) *definition {
	d := &definition{app: app, name: name, priority: Normal, rules: jobrules.Rules{Timeout: defaultTimeout}}
	d.argsType = reflect.TypeFor[A]()
	d.limitsWithDefaults = sync.OnceValue(d.addDefaults)
	for _, option := range options {
		option(d)
	}
	return d
}

func (d *definition) check() error {
	if err := taskinfo.CheckName("the name", d.name); err != nil {
		return err
	}
	if err := d.checkLimits(); err != nil {
		return err
	}

	retries := d.rules.RetryLimit
	switch {
	case retries != nil && (*retries < 0 || *retries > math.MaxInt32):
		return fmt.Errorf("the retries must be between 0 and %d", math.MaxInt32)
	case d.rules.Timeout <= 0:
		return errors.New("the timeout must be positive")
	case d.timezone != "" && d.cron == "":
		return errors.New("a time zone applies to a schedule; add task.Cron")
	case (d.catchUp != "" || d.noOverlap) && d.cron == "":
		return errors.New("CatchUp and NoOverlap apply to a schedule; add task.Cron")
	case d.catchUp != "" && d.catchUp != "last" && d.catchUp != "all" && d.catchUp != "none":
		return errors.New(`CatchUp must be "last", "all" or "none"`)
	}
	return d.priority.check()
}

// callHandler decodes the arguments and stores the result. Middleware gets a panic as an error.
func callHandler[A, R any](
	ctx context.Context, task *definition, job *Delivery, handler func(context.Context, A) (R, error),
) (err error) {
	defer func() { err = job.steps.outcome(ctx, err) }()
	defer catchPanic(&err)

	args, err := decodeArgs[A](task, &job.message.Message)
	if err != nil {
		return fmt.Errorf("the arguments do not fit task %q: %w", job.Task, err)
	}

	result, err := handler(ctx, args)
	job.steps.noteReturn(err)
	if err := job.steps.outcome(ctx, err); err != nil {
		return err
	}
	if _, isNone := any(result).(None); isNone {
		return nil
	}
	if err := setResult(job, result); err != nil {
		return worker.DeadLetter(err)
	}
	return nil
}
