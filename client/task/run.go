package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/trace"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

var errNoTaskHeader = fmt.Errorf("the message has no header %s; send it with the name of its task in that header",
	taskinfo.TaskHeader)

// Run stores the app's schedules and limits, and runs its jobs until the context ends. It stops, and outlasts outages,
// as worker.Run does. The error matches client.ErrUnsupported if the brokers need an upgrade or, for a task with a
// limit, `waggle migrate finalize`. It matches client.ErrForbidden if a new limit lacks the manage grant.
//
// The worker receives only the tasks that have a handler here. Other jobs wait for their workers, use no attempt, and
// are dead-lettered after a day.
func (a *App) Run(ctx context.Context) error {
	if a.inTest.Load() {
		return fmt.Errorf("%w: waggletest.Tasks runs the jobs of app %q; call its Drain", client.ErrInvalid, a.name)
	}

	conn, err := a.connect()
	if err != nil {
		return err
	}
	d := a.newDispatcher(conn.client)
	d.stopping = ctx.Done()
	if len(d.tasks) == 0 {
		return fmt.Errorf("%w: app %q has no handler; call task.Define before Run", client.ErrInvalid, a.name)
	}
	schedules := a.schedules()
	if err := conn.declarationOf(a).forWorker(ctx, schedules); err != nil {
		return err
	}

	registration := newRegistration(a, conn.client, d.tasks, schedules)
	unregister, err := registration.start(ctx)
	if err != nil {
		return err
	}
	defer unregister()

	var queues []worker.Queue
	for _, priority := range taskinfo.Priorities {
		config := worker.Config{
			Queue: taskinfo.Queue(a.name, priority), Group: taskinfo.Group, Delivery: worker.PerKey,
			Lease: a.config.Lease, StopTimeout: a.config.StopTimeout, Logger: a.logger(),
		}
		queues = append(queues, worker.Serve(config, d.handler(config.Queue)).WithWeight(weights[Priority(priority)]))
	}
	return worker.RunPool(ctx, conn.client, worker.PoolConfig{Concurrency: a.config.Concurrency}, queues...)
}

func (a *App) schedules() (schedules []client.TaskSchedule) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, name := range slices.Sorted(maps.Keys(a.tasks)) {
		if d := a.tasks[name]; d.cron != "" {
			schedules = append(schedules, client.TaskSchedule{
				Task: name, Cron: d.cron, Timezone: d.timezone, Priority: string(d.priority),
				CatchUp: d.catchUp, NoOverlap: d.noOverlap,
			})
		}
	}
	return schedules
}

// dispatcher passes each job to its task. It is also the worker's codec, which is how the worker finds a job's rules.
type dispatcher struct {
	encodedJSON
	client *client.Client
	// tasks holds only those with a handler.
	tasks      map[string]*definition
	middleware []HandlerMiddleware
	tracer     trace.Tracer
	unknown    *unknownTasks
	// stopping is closed when the worker stops. It is nil in a test.
	stopping <-chan struct{}
}

var _ jobrules.Source = (*dispatcher)(nil)

func (a *App) newDispatcher(c *client.Client) *dispatcher {
	a.mu.Lock()
	tasks := maps.Clone(a.tasks)
	a.mu.Unlock()
	maps.DeleteFunc(tasks, func(_ string, d *definition) bool { return d.run == nil })

	return &dispatcher{
		client: c, tasks: tasks, middleware: a.config.HandlerMiddleware,
		tracer: otel.Tracer("waggle"), unknown: newUnknownTasks(a.logger()),
	}
}

func (d *dispatcher) RulesFor(m *client.Message) jobrules.Rules {
	if task := d.tasks[m.Headers[taskinfo.TaskHeader]]; task != nil {
		return task.rules
	}
	return jobrules.Rules{}
}

func (d *dispatcher) RoutingFor(string) (routing jobrules.Routing) {
	if len(d.tasks) <= taskinfo.MaxTasks {
		routing.TaskDigests = string(taskinfo.SetOf(slices.Collect(maps.Keys(d.tasks))...))
	}
	for _, task := range d.tasks {
		if len(task.limits) > 0 {
			routing.HasLimits = true
		}
	}
	return routing
}

func (d *dispatcher) handler(queue string) worker.Handler {
	handle := func(ctx context.Context, m worker.Message[[]byte]) error { return d.dispatch(ctx, queue, &m) }
	return worker.HandleWithCodec(d, handle).OtherVersions()
}

func (d *dispatcher) dispatch(ctx context.Context, queue string, m *worker.Message[[]byte]) error {
	name := m.Headers[taskinfo.TaskHeader]
	if name == "" {
		return worker.DeadLetter(errNoTaskHeader)
	}
	task := d.tasks[name]
	if task == nil {
		return d.unknown.verdict(ctx, name, &m.Message, time.Now())
	}

	err := d.run(ctx, d.deliveryOf(task, queue, m), 0)
	if rerun, ok := errors.AsType[rerunError](err); ok {
		return d.run(ctx, d.deliveryOf(task, queue, m), rerun.patience)
	}
	return err
}

func (d *dispatcher) deliveryOf(task *definition, queue string, m *worker.Message[[]byte]) *Delivery {
	return &Delivery{
		ID: m.ID, Task: task.name, Queue: queue, Key: m.Key, Args: m.Value, Headers: m.Headers,
		Attempt:        m.DeliveryAttempt,
		IdempotencyKey: jobinfo.FirstID(m.ID, m.TransactionID, m.Headers[jobinfo.FirstIDHeader]),
		Tags:           tagsOf(m.Headers),
		client:         d.client, definition: task, message: *m, flowHeader: m.Headers[taskinfo.FlowHeader],
	}
}

// run calls the handler once. The patience is 0 unless a rerunError has asked for this run.
func (d *dispatcher) run(ctx context.Context, job *Delivery, patience time.Duration) (err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ctx, span := startSpan(ctx, d.tracer, job)
	ctx = context.WithValue(ctx, deliveryKey{}, job)
	job.steps = stepRun{job: job, ctx: ctx, cancel: cancel, stopping: d.stopping, waits: waits{rerunPatience: patience}}

	defer func() {
		err = job.steps.finish(err)
		endSpan(ctx, span, job, err)
	}()
	defer catchPanic(&err)

	return through(ctx, d.middleware, job, job.definition.run)
}
