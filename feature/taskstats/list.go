package taskstats

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/feature/groupstats"
	"waggle/feature/taskregistry"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/tally"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// List describes the tasks in the queues that the request may inspect. The figures begin at the start of the minute of
// q.Since, or of its half hour if that is more than six hours ago. Its errors include taskregistry.NoApp and
// pg.ErrNotFinalized.
func (s *Service) List(ctx context.Context, tenant uuid.UUID, q client.TaskQuery) (client.TaskList, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), readTimeout)
	defer cancel()

	queues, err := s.findQueues(ctx, tenant, q.App)
	if err != nil {
		return client.TaskList{}, err
	}
	list := client.TaskList{At: time.Now().UTC(), Truncated: len(queues) > s.bounds.queues}
	if len(queues) > 0 {
		list.At = queues[0].Now.UTC()
	}
	queues = queues[:min(len(queues), s.bounds.queues)]

	found, err := s.surveyForReport(ctx, queues)
	if err != nil {
		return client.TaskList{}, err
	}
	if err := s.addLimitHolds(ctx, found); err != nil {
		return client.TaskList{}, err
	}

	var rowMinutes int
	list.Since, rowMinutes = figuresFrom(list.At, q.Since)
	sums, err := store.SumByTask(ctx, s.env.DB, queues, rowMinutes, list.Since, s.bounds.Bounds)
	if err != nil {
		return client.TaskList{}, err
	}

	list.Tasks = found.statuses(sums)
	if len(list.Tasks) > s.bounds.Tasks {
		list.Tasks = list.Tasks[:s.bounds.Tasks]
		list.Truncated = true
	}
	return list, nil
}

// Activity returns the figures of an app or one of its tasks over time. Its errors are those of List.
func (s *Service) Activity(
	ctx context.Context, tenant uuid.UUID, q client.TaskActivityQuery,
) (client.TaskActivity, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), readTimeout)
	defer cancel()

	queues, err := s.findApp(ctx, tenant, q.App)
	if err != nil {
		return client.TaskActivity{}, err
	}

	activity := client.TaskActivity{
		At: queues[0].Now.UTC(), Minutes: groupstats.BucketMinutes(q.Span), Points: []client.TaskPoint{},
	}
	since := activity.At.Add(-q.Span).Truncate(time.Duration(activity.Minutes) * time.Minute)
	sums, err := store.SumByTime(ctx, s.env.DB, queues, q.Task, since, activity.Minutes)
	for _, sum := range sums {
		point := client.TaskPoint{At: sum.At.UTC(), TaskFigures: figuresOf(&sum.TaskCounts)}
		activity.Points = append(activity.Points, point)
	}
	return activity, err
}

// findQueues returns one more queue than a survey takes, if there are more.
func (s *Service) findQueues(ctx context.Context, tenant uuid.UUID, app string) ([]store.Queue, error) {
	if app != "" {
		return s.findApp(ctx, tenant, app)
	}
	if err := s.env.DB.RequireStep(ctx, migration.TaskActivity); err != nil {
		return nil, err
	}
	return store.TenantQueues(ctx, s.env.DB, tenant, grant.Inspectable(ctx), s.bounds.queues+1)
}

// findApp returns at least one queue.
func (s *Service) findApp(ctx context.Context, tenant uuid.UUID, app string) ([]store.Queue, error) {
	names, err := taskregistry.GrantedQueues(ctx, app, grant.ToInspect)
	if err != nil {
		return nil, err
	}
	if err := s.env.DB.RequireStep(ctx, migration.TaskActivity); err != nil {
		return nil, err
	}

	queues, err := store.FindQueues(ctx, s.env.DB, tenant, names)
	if err == nil && len(queues) == 0 {
		return nil, taskregistry.NoApp(app)
	}
	return queues, err
}

// figuresFrom returns the start of the first row that a list sums, and the length of its rows.
func figuresFrom(now, since time.Time) (from time.Time, rowMinutes int) {
	span := time.Hour
	if !since.IsZero() {
		span = min(max(now.Sub(since), 0), groupstats.MaxSpan)
	}

	rowMinutes = 1
	if span > groupstats.FineSpan+time.Minute { // a client's "six hours ago" is a little older when it arrives
		rowMinutes = store.CoarseMinutes
	}
	return now.Add(-span).Truncate(time.Duration(rowMinutes) * time.Minute), rowMinutes
}

// taskKey names a task within a tenant.
type taskKey struct{ app, task string }

// statuses merges the queues of each app. They must belong to one tenant.
func (found survey) statuses(sums []store.TaskSum) []client.TaskStatus {
	apps := map[string]map[string]*queueState{}
	figures := map[taskKey]*tally.TaskCounts{}
	for _, queue := range found {
		app := queue.app()
		if apps[app] == nil {
			apps[app] = map[string]*queueState{}
		}
		apps[app][queue.Name] = queue

		for name, task := range queue.tasks {
			if task.isListed() {
				figures[taskKey{app, name}] = &tally.TaskCounts{}
			}
		}
	}

	for _, sum := range sums {
		key := taskKey{found[sum.Queue].app(), sum.Task}
		if figures[key] == nil {
			figures[key] = &tally.TaskCounts{}
		}
		figures[key].Merge(&sum.TaskCounts)
	}

	byName := func(a, b taskKey) int { return cmp.Or(cmp.Compare(a.app, b.app), cmp.Compare(a.task, b.task)) }
	statuses := []client.TaskStatus{}
	for _, key := range slices.SortedFunc(maps.Keys(figures), byName) {
		status := client.TaskStatus{
			App: key.app, Task: key.task, TaskFigures: figuresOf(figures[key]), Queues: []client.TaskQueueStatus{},
		}
		runsSomewhere := false
		for _, priority := range taskinfo.Priorities {
			if queue := apps[key.app][taskinfo.Queue(key.app, priority)]; queue != nil {
				queue.addTo(&status, priority)
				task := queue.tasks[key.task]
				runsSomewhere = runsSomewhere || task == nil || !task.rule.Paused
			}
		}
		status.PartlyPaused = status.Paused && runsSomewhere
		statuses = append(statuses, status)
	}
	return statuses
}

func (q *queueState) app() string {
	app, _ := taskinfo.AppOf(q.Name)
	return app
}

// addTo takes the most workers of any queue, because a worker serves all queues of its app.
func (q *queueState) addTo(status *client.TaskStatus, priority string) {
	status.OlderWorkers = max(status.OlderWorkers, q.olderWorkers)
	status.QueuedIsMinimum = status.QueuedIsMinimum || q.isPartial
	status.SuspendedIsMinimum = status.SuspendedIsMinimum || q.hasMoreSuspended
	task := q.tasks[status.Task]
	if task == nil {
		return
	}

	status.Workers = max(status.Workers, task.workers)
	status.Paused = status.Paused || task.rule.Paused
	if status.Limits == nil && len(task.rule.Limits) > 0 {
		addLimits(status, task.rule.Limits)
	}
	if !task.hasJobs() {
		return
	}

	backlog := client.TaskBacklog{
		Queued: task.queued, QueuedIsMinimum: q.isPartial, Running: task.running, Retrying: task.retrying,
		Failing: task.failing, MostFailures: task.mostFailures,
		Suspended: task.suspended, SuspendedIsMinimum: q.hasMoreSuspended,
		OldestQueuedAt: task.queuedAt, Held: task.hold(q.olderWorkers),
	}
	if task.heldBy != nil && task.heldBy.Reason == backlog.Held {
		backlog.HeldBy = task.heldBy
	}
	inQueue := client.TaskQueueStatus{Queue: q.Name, Priority: priority, TaskBacklog: backlog}
	status.Queues = append(status.Queues, inQueue)
	status.Queued += backlog.Queued
	status.Running += backlog.Running
	status.Retrying += backlog.Retrying
	status.Failing += backlog.Failing
	status.MostFailures = max(status.MostFailures, backlog.MostFailures)
	status.Suspended += backlog.Suspended
	status.OldestQueuedAt = earlier(status.OldestQueuedAt, backlog.OldestQueuedAt)
	if status.Held == "" {
		status.Held, status.HeldBy = backlog.Held, backlog.HeldBy
	}
}

func addLimits(status *client.TaskStatus, limits taskinfo.Limits) {
	first := limits.Plain()
	status.Limit = &client.TaskRule{Concurrency: first.Concurrency, Rate: first.Rate, By: first.By}

	for _, limit := range limits {
		shown := client.TaskLimit{
			Name: limit.Name, Concurrency: limit.Concurrency, Rate: limit.Rate, Per: limit.Per, Burst: limit.Burst,
			By: limit.By,
		}
		if limit.Default != "" {
			shown.Default = []byte(limit.Default)
		}
		status.Limits = append(status.Limits, shown)
	}
}

func figuresOf(counts *tally.TaskCounts) client.TaskFigures {
	quantile := func(share float64) float64 { return math.Round(counts.Durations.QuantileMillis(share)*10) / 10 }
	return client.TaskFigures{
		Completed: counts.Completed, Failed: counts.Failed, FailedAttempts: counts.FailedAttempts,
		Timed: counts.Durations.Count(), MedianMs: quantile(0.5), P95Ms: quantile(0.95),
	}
}
