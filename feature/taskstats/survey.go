package taskstats

import (
	"context"
	"math"
	"time"

	"waggle/client"
	"waggle/feature/taskregistry"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
)

// survey has the state of some queues by their IDs.
type survey map[int64]*queueState

// queueState is what a survey has found in one queue.
type queueState struct {
	store.Queue
	tasks        map[string]*taskState
	olderWorkers int
	// isPartial says that the queue has jobs which were counted for no task.
	isPartial bool
	// hasMoreSuspended says the same of its suspended jobs.
	hasMoreSuspended bool
	// unreadOfTasks has the partitions of single tasks by name, until addRoutes has counted their jobs.
	unreadOfTasks map[string]store.Unread
}

// taskState is what a survey has found of a task in one queue.
type taskState struct {
	rule store.Rule
	// suspended is set only by addSuspended.
	queued, running, retrying, suspended int64
	// failing and mostFailures are as in client.TaskBacklog.
	failing      int64
	mostFailures int
	// routes is set only by addRoutes and peekValues, and heldBy by addLimitHolds.
	routes []store.Route
	heldBy *client.LimitUse
	// queuedAt is since when the oldest queued job waits, and sentAt when the oldest unfinished one was sent.
	queuedAt, sentAt time.Time
	workers          int
	// hadWorker says that a worker has registered it within taskregistry.AbsentAfter.
	hadWorker bool
}

func (q *queueState) task(name string) *taskState {
	if q.tasks[name] == nil {
		q.tasks[name] = &taskState{}
	}
	return q.tasks[name]
}

// survey reads shared partitions only if their first unread job is at least peekAge old.
func (s *Service) survey(ctx context.Context, queues []store.Queue, peekAge time.Duration) (survey, error) {
	found := survey{}
	for _, queue := range queues {
		found[queue.ID] = &queueState{
			Queue: queue, tasks: map[string]*taskState{}, unreadOfTasks: map[string]store.Unread{},
		}
	}
	if len(queues) == 0 {
		return found, nil
	}

	// Jobs go from unread or replayed to open with a task, so this order counts none twice.
	open, err := store.CountOpen(ctx, s.env.DB, queues, s.bounds.Bounds)
	if err != nil {
		return nil, err
	}
	unread, err := store.FindUnread(ctx, s.env.DB, queues, s.bounds.Bounds, maxPeeked)
	if err != nil {
		return nil, err
	}
	found.addOpen(open)
	s.peek(ctx, found, found.addUnread(unread), peekAge)
	if err := s.addReplays(ctx, found, queues, peekAge); err != nil {
		return nil, err
	}

	rules, err := store.ReadRules(ctx, s.env.DB, queues)
	if err != nil {
		return nil, err
	}
	for _, rule := range rules {
		found[rule.Queue].task(rule.Task).rule = rule
	}
	return found, s.addWorkers(ctx, found, queues)
}

// surveyor surveys some queues.
type surveyor func(context.Context, []store.Queue) (survey, error)

// surveyForReport finds all that lists and gauges show.
func (s *Service) surveyForReport(ctx context.Context, queues []store.Queue) (survey, error) {
	found, err := s.survey(ctx, queues, 0)
	if err != nil {
		return nil, err
	}
	return found, s.addSuspended(ctx, found, queues)
}

// surveyFromAge returns the surveyor of a search for jobs that have waited so long.
func (s *Service) surveyFromAge(age time.Duration) surveyor {
	return func(ctx context.Context, queues []store.Queue) (survey, error) { return s.survey(ctx, queues, age) }
}

// surveyAll visits the queues of all apps, one page at a time.
func (s *Service) surveyAll(ctx context.Context, surveyPage surveyor, visit func(*queueState) error) error {
	if !s.env.DB.HasStep(migration.TaskActivity) {
		return nil
	}

	after := int64(math.MinInt64)
	for {
		queues, err := store.AllQueues(ctx, s.env.DB, after, s.bounds.queues)
		if err != nil {
			return err
		}
		found, err := surveyPage(ctx, queues)
		if err != nil {
			return err
		}

		for _, queue := range queues {
			if err := visit(found[queue.ID]); err != nil {
				return err
			}
			after = queue.Group
		}
		if len(queues) < s.bounds.queues {
			return nil
		}
	}
}

func (found survey) addOpen(rows []store.Open) {
	for _, row := range rows {
		queue := found[row.Queue]
		queue.isPartial = queue.isPartial || row.IsPartial || row.Task == nil
		if row.Task == nil || *row.Task == "" {
			continue
		}

		task := queue.task(*row.Task)
		task.queued, task.running, task.retrying = row.Queued, row.Running, row.Retrying
		task.failing, task.mostFailures = row.Failing, row.MostFailures
		task.queuedAt = timeOrZero(row.QueuedAt)
		task.sentAt = timeOrZero(row.SentAt)
	}
}

// addUnread counts the partitions of single tasks, and returns the shared ones.
func (found survey) addUnread(partitions []store.Unread) (shared []store.Unread) {
	for _, unread := range partitions {
		queue := found[unread.Queue]
		queue.isPartial = queue.isPartial || unread.IsPartial

		jobs := unread.Jobs()
		switch owner := taskinfo.OwnerOf(unread.Partition); {
		case jobs <= 0:
		case owner == "":
			shared = append(shared, unread)
		default:
			sentAt := timeOrZero(unread.SentAt)
			queue.task(owner).addQueued(jobs, sentAt, sentAt)
			queue.unreadOfTasks[unread.Partition] = unread
		}
	}
	return shared
}

func (s *Service) addWorkers(ctx context.Context, found survey, queues []store.Queue) error {
	connected, recent := taskregistry.ConnectedFor, taskregistry.AbsentAfter
	workers, err := store.CountWorkers(ctx, s.env.DB, queues, connected, recent, s.bounds.Bounds)
	if err != nil {
		return err
	}
	for _, row := range workers {
		task := found[row.Queue].task(row.Task)
		task.workers = row.Count
		task.hadWorker = true
	}

	older, err := store.CountOlderWorkers(ctx, s.env.DB, queues)
	for _, row := range older {
		found[row.Queue].olderWorkers = row.Count
	}
	return err
}

func (t *taskState) addQueued(jobs int64, queuedAt, sentAt time.Time) {
	t.queued += jobs
	t.queuedAt = earlier(t.queuedAt, queuedAt)
	t.sentAt = earlier(t.sentAt, sentAt)
}

func (t *taskState) hasJobs() bool { return t.queued+t.running+t.retrying+t.suspended > 0 }

// isListed leaves out a task of which only a worker that has left is known.
func (t *taskState) isListed() bool {
	return t.hasJobs() || t.workers > 0 || t.rule.Paused || len(t.rule.Limits) > 0
}

// hold takes a running job as proof of a worker, because older workers are recorded only at intervals.
func (t *taskState) hold(olderWorkers int) client.TaskHold {
	switch {
	case t.queued == 0:
		return ""
	case t.rule.Paused:
		return client.TaskPaused
	case t.workers == 0 && olderWorkers == 0 && t.running == 0:
		return client.TaskNoWorker
	case t.heldBy != nil:
		return t.heldBy.Reason
	}
	return ""
}

func timeOrZero(at *time.Time) time.Time {
	if at == nil {
		return time.Time{}
	}
	return at.UTC()
}

// earlier ignores the zero time.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
