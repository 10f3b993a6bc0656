package taskstats

import (
	"context"
	"maps"
	"slices"
	"time"

	"waggle/client"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
)

// appLimits is the state of the limits in some queues of one app.
type appLimits struct {
	now time.Time
	// stored is nil until the priorities share their limits. There are no overrides before that.
	stored *store.App
	// key is nil too if keyErr says why this broker cannot open it.
	key    *argument.Key
	keyErr error

	limits    map[string]*limitState
	counts    map[store.Gate]jobCounts
	overrides map[store.Gate]store.Override
}

// limitState is a declared limit.
type limitState struct {
	taskinfo.Limit
	tasks map[string]bool
	// isPartial says that it may have uncounted jobs, and lacksValues that some are counted for no value.
	isPartial, lacksValues bool
}

type jobCounts struct{ queued, running int64 }

func (c jobCounts) plus(more jobCounts) jobCounts {
	return jobCounts{queued: c.queued + more.queued, running: c.running + more.running}
}

// addRoutes counts the jobs of each value, in the queues that have a limit with an argument. The unread jobs of a bulk
// partition have the values of its open ones.
func (s *Service) addRoutes(ctx context.Context, found survey) error {
	var queues []store.Queue
	for _, queue := range found {
		if queue.hasLimit(func(limit taskinfo.Limit) bool { return limit.By != "" }) {
			queues = append(queues, queue.Queue)
		}
	}
	if len(queues) == 0 {
		return nil
	}

	routes, err := store.CountRoutes(ctx, s.env.DB, queues, s.bounds.Bounds)
	for _, route := range routes {
		queue := found[route.Queue]
		for _, partition := range route.BulkPartitions {
			route.Queued += queue.unreadOfTasks[partition].Jobs()
			delete(queue.unreadOfTasks, partition)
		}
		task := queue.task(route.Task)
		task.routes = append(task.routes, route)
	}
	return err
}

func (q *queueState) hasLimit(matches func(taskinfo.Limit) bool) bool {
	for _, task := range q.tasks {
		if slices.ContainsFunc(task.limits(), matches) {
			return true
		}
	}
	return false
}

// limits returns those of the task, each with a name.
func (t *taskState) limits() taskinfo.Limits { return t.rule.Limits.Named(t.rule.Task) }

// limitArgument is what a limit reads of a job: a member's name, and its default.
type limitArgument struct{ name, otherwise string }

func argumentOf(limit taskinfo.Limit) limitArgument { return limitArgument{limit.By, limit.Default} }

// arguments returns the distinct ones of the task's limits, in the order of a route's values.
func (t *taskState) arguments() (all []limitArgument) {
	for _, limit := range t.limits() {
		if limit.By != "" && !slices.Contains(all, argumentOf(limit)) {
			all = append(all, argumentOf(limit))
		}
	}
	return all
}

// countByValue returns the task's jobs for each value of one of its limits, as far as they have been read.
func (t *taskState) countByValue(limit taskinfo.Limit) map[int64]jobCounts {
	if limit.By == "" {
		return nil
	}

	arguments := t.arguments()
	at := slices.Index(arguments, argumentOf(limit))

	counts := map[int64]jobCounts{}
	for _, route := range t.routes {
		if len(route.Values) == len(arguments) {
			value := route.Values[at]
			counts[value] = counts[value].plus(jobCounts{queued: route.Queued, running: route.Running})
		}
	}
	return counts
}

// findLimitApps returns the stored apps by name. The queues must belong to one tenant.
func (s *Service) findLimitApps(ctx context.Context, queues []*queueState) (map[string]*store.App, error) {
	if len(queues) == 0 || !s.env.DB.HasStep(migration.SharedLimits) {
		return nil, nil
	}

	names := map[string]bool{}
	for _, queue := range queues {
		names[queue.app()] = true
	}
	apps, err := store.FindApps(ctx, s.env.DB, queues[0].Tenant, slices.Collect(maps.Keys(names)))

	byName := map[string]*store.App{}
	for i := range apps {
		byName[apps[i].Name] = &apps[i]
	}
	return byName, err
}

// newAppLimits takes the stored app, which may be nil, and one of its queues.
func (s *Service) newAppLimits(stored *store.App, queue *queueState) *appLimits {
	a := &appLimits{
		now: queue.Now, stored: stored, limits: map[string]*limitState{},
		counts: map[store.Gate]jobCounts{}, overrides: map[store.Gate]store.Override{},
	}
	if stored != nil {
		a.key, a.keyErr = s.env.Keys.LimitKey(queue.Tenant, stored.Name, stored.LimitSecret)
	}
	return a
}

// count adds up the jobs in queues of the app. It reads no overrides.
func (a *appLimits) count(queues []*queueState) {
	for _, queue := range queues {
		for _, task := range queue.tasks {
			for _, limit := range task.limits() {
				a.addTask(limit, task, queue.isPartial)
			}
		}
	}
}

func (a *appLimits) addTask(limit taskinfo.Limit, task *taskState, isPartial bool) {
	state := a.limits[limit.Name]
	if state == nil {
		state = &limitState{Limit: limit.Shared(), tasks: map[string]bool{}}
		a.limits[limit.Name] = state
	}
	state.tasks[task.rule.Task] = true
	state.isPartial = state.isPartial || isPartial

	whole := store.Gate{Limit: limit.Name}
	a.counts[whole] = a.counts[whole].plus(jobCounts{queued: task.queued, running: task.running})

	withoutValue := task.queued
	for value, counts := range task.countByValue(limit) {
		gate := store.Gate{Limit: limit.Name, Value: value}
		a.counts[gate] = a.counts[gate].plus(counts)
		withoutValue -= counts.queued
	}
	state.lacksValues = state.lacksValues || withoutValue > 0
}

// readOverrides adds those of the gates.
func (s *Service) readOverrides(ctx context.Context, a *appLimits, gates []store.Gate) error {
	if a.stored == nil {
		return nil
	}

	cannotExist := func(gate store.Gate) bool { return gate.Value != 0 && !a.stored.HasValues }
	found, err := store.FindOverrides(ctx, s.env.DB, a.stored.ID, slices.DeleteFunc(gates, cannotExist))
	for _, override := range found {
		a.overrides[override.Gate] = override
	}
	return err
}

// use describes a gate of one of the limits. Its override must have been read, and that of the whole limit.
func (a *appLimits) use(gate store.Gate) client.LimitUse {
	declared, own, whole := a.limits[gate.Limit], a.overrides[gate], a.overrides[store.Gate{Limit: gate.Limit}]
	limit := declared.With(whole.Override).With(own.Override)
	counts := a.counts[gate]

	use := client.LimitUse{
		Name: gate.Limit, By: limit.By, Value: a.textOf(own),
		Concurrency: limit.Concurrency, Rate: limit.Rate, Per: limit.Per, Burst: limit.Burst,
		Declared: client.LimitOverride{Concurrency: declared.Concurrency, Rate: declared.Rate},
		Override: client.LimitOverride(own.Override), HeldUntil: a.endOfHold(own),
		Running: counts.running, Held: counts.queued,
		HeldIsMinimum: declared.isPartial || gate.Value != 0 && declared.lacksValues,
	}

	isOneBudget := limit.By == "" || gate.Value != 0
	switch {
	case !use.HeldUntil.IsZero() || !a.endOfHold(whole).IsZero():
		use.Reason = client.TaskOnHold
	case isOneBudget && limit.Concurrency > 0 && counts.running >= int64(limit.Concurrency):
		use.Reason = client.TaskAtConcurrency
	case limit.Rate > 0 && (use.Held > 0 || use.HeldIsMinimum):
		use.Reason = client.TaskAtRate
	}
	return use
}

// endOfHold is zero unless a hold lasts.
func (a *appLimits) endOfHold(override store.Override) time.Time {
	if end := timeOrZero(override.HeldUntil); end.After(a.now) {
		return end
	}
	return time.Time{}
}

// textOf returns nil unless the override is for a value that this broker can read.
func (a *appLimits) textOf(override store.Override) *string {
	if override.Value == 0 || a.key == nil {
		return nil
	}

	text, err := a.key.Open(override.Sealed)
	if err != nil {
		return nil
	}
	return new(string(text))
}
