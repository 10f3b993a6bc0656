package task

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/client/internal/winddown"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/retry"
)

const (
	// defaultRenewal applies until a broker names an interval, which is kept within the two bounds.
	defaultRenewal = 20 * time.Second
	minRenewal     = time.Second
	maxRenewal     = 10 * time.Minute
	// maxRegistrationWarnings bounds the distinct warnings that a worker logs.
	maxRegistrationWarnings = 2 * taskinfo.MaxTasks
	// maxNamedTasks bounds the tasks that an error names.
	maxNamedTasks = 10
	// noSchedules is the digest that stands for no task.
	noSchedules = "------"
)

// registration tells the brokers which tasks a worker runs, and their limits. Routing does not depend on it, because
// each pop names the tasks. Only one goroutine uses it at a time.
type registration struct {
	client  *client.Client
	logger  *slog.Logger
	request client.TaskRegistration
	// withoutDefaults replaces the request's tasks for a broker of 0.7.0. It is nil unless the defaults are all that
	// such a broker would refuse.
	withoutDefaults []client.RegisteredTask
	// limited has the names of the tasks with a limit.
	limited  []string
	interval time.Duration
	warned   map[string]bool
}

func newRegistration(
	app *App, c *client.Client, tasks map[string]*definition, schedules []client.TaskSchedule,
) *registration {
	r := &registration{
		client: c, logger: app.logger(), interval: defaultRenewal, warned: map[string]bool{},
		request: client.TaskRegistration{
			App: app.name, Worker: uuid.NewString(), ScheduleDigests: digestsOf(schedules),
		},
	}

	hasDefaults, restIsPlain := false, true
	var plain []client.RegisteredTask
	for _, name := range slices.Sorted(maps.Keys(tasks)) {
		d := tasks[name]
		if len(d.limits) > 0 {
			r.limited = append(r.limited, name)
		} else if len(tasks) > taskinfo.MaxTasks {
			continue
		}

		r.request.Tasks = append(r.request.Tasks, registeredTask(name, d.limitsWithDefaults()))
		plain = append(plain, registeredTask(name, d.limits))
		hasDefaults = hasDefaults || !slices.Equal(d.limits, d.limitsWithDefaults())
		restIsPlain = restIsPlain && d.limits.IsPlain()
	}
	if hasDefaults && restIsPlain {
		r.withoutDefaults = plain
	}
	return r
}

// registeredTask uses the form that brokers of 0.7.0 read, if that can hold the limits.
func registeredTask(name string, limits taskinfo.Limits) client.RegisteredTask {
	task := client.RegisteredTask{Name: name}
	if len(limits) == 1 && limits.IsPlain() {
		task.Limit = &client.TaskRule{Concurrency: limits[0].Concurrency, Rate: limits[0].Rate, By: limits[0].By}
		return task
	}

	for _, limit := range limits {
		task.Limits = append(task.Limits, client.TaskLimit{
			Name: limit.Name, Concurrency: limit.Concurrency, Rate: limit.Rate, Per: limit.Per, Burst: limit.Burst,
			By: limit.By, Default: json.RawMessage(limit.Default),
		})
	}
	return task
}

// digestsOf returns "" for more schedules than a broker takes, which then pauses none.
func digestsOf(schedules []client.TaskSchedule) string {
	if len(schedules) > taskinfo.MaxTasks {
		return ""
	}

	names := make([]string, len(schedules))
	for i, schedule := range schedules {
		names[i] = schedule.Task
	}
	return cmp.Or(string(taskinfo.SetOf(names...)), noSchedules)
}

// start stores the limits. It then renews the registration until the context ends or stop is called, which waits for
// the last request. Only a worker with a limit can be refused: the others work with any broker.
func (r *registration) start(ctx context.Context) (stop func(), _ error) {
	if ctx.Err() != nil {
		return func() {}, nil
	}

	register := func() error { return r.first(ctx) }
	err := retryUnlessRefused(ctx, r.logger, "cannot register the worker; retrying", register)
	switch {
	case err == nil:
	case len(r.limited) > 0:
		named := r.limited[:min(len(r.limited), maxNamedTasks)]
		return nil, fmt.Errorf("store the limits of the tasks %q: %w", named, err)
	case !errors.Is(err, client.ErrUnsupported):
		r.warnOnce(ctx, err.Error())
	}

	r.request.Renew = true
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		r.renew(ctx)
		r.end(ctx)
	}()

	return func() {
		cancel()
		<-done
	}, nil
}

// first takes any 404 for a broker without the route, because a proxy may replace the body.
func (r *registration) first(ctx context.Context) error {
	err := r.send(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return fmt.Errorf("limits are %w: upgrade all brokers, then run `waggle migrate finalize`: %w",
			client.ErrUnsupported, err)
	}
	return err
}

// renew does not warn of failures: the worker's pops report outages and refusals.
func (r *registration) renew(ctx context.Context) {
	for retry.Sleep(ctx, r.interval) == nil {
		attempt, cancel := context.WithTimeout(ctx, r.interval)
		err := r.send(attempt)
		cancel()

		if err != nil && ctx.Err() == nil {
			r.logger.DebugContext(ctx, "cannot renew the worker's registration", "error", err)
		}
	}
}

// end runs while the worker winds down, and takes no longer than its last pop may.
func (r *registration) end(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), winddown.Grace)
	defer cancel()

	r.request.Stopped = true
	_ = r.send(ctx) // the registration also expires
}

func (r *registration) send(ctx context.Context) error {
	result, err := r.client.RegisterTasks(ctx, r.request)
	if errors.Is(err, client.ErrUnsupported) && r.withoutDefaults != nil {
		plain := r.request
		plain.Tasks = r.withoutDefaults
		result, err = r.client.RegisterTasks(ctx, plain)
	}
	if err != nil {
		return err
	}

	if result.RenewMs > 0 {
		r.interval = max(time.Duration(min(result.RenewMs, maxRenewal.Milliseconds()))*time.Millisecond, minRenewal)
	}
	for _, warning := range result.Warnings {
		r.warnOnce(ctx, warning)
	}
	return nil
}

func (r *registration) warnOnce(ctx context.Context, warning string) {
	if r.warned[warning] || len(r.warned) == maxRegistrationWarnings {
		return
	}

	r.warned[warning] = true
	r.logger.WarnContext(ctx, "the worker's registration has a warning", "warning", warning)
}
