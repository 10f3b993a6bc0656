// Package taskregistry stores which workers know which tasks, and the rule of each task: its limits, its pause, and
// whether it is orphaned. Package delivery enforces the rules.
//
// # Rules
//
// A rule belongs to one queue, so a request repeats it for each of the app's queues that its credential may touch.
// Brokers cache the rules with the generation of the queue's group tasks. Every change therefore locks the queues in
// the order of their IDs, raises that generation, which waits for the current round, and then writes the rows. After
// the commit it wakes the waiting pops of all brokers. A request that changes nothing locks neither queue nor group.
//
// # Shared limits
//
// The rule of each task repeats the numbers of its named limits, so a registration that changes one rewrites all tasks
// that name it. Overrides and holds belong to the app. They lock only its row, which each claim of a limited job reads.
//
// # Workers
//
// A worker registers when it starts, and renews that every RenewEvery. Routing does not depend on it, because each pop
// names its tasks. Registrations serve the list of tasks, and decide which tasks are orphaned.
package taskregistry

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/taskregistry/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const (
	// RenewEvery is the interval at which workers renew their registration.
	RenewEvery = 20 * time.Second
	// ConnectedFor is how long a worker counts as connected after a renewal.
	ConnectedFor = 3 * RenewEvery
	// AbsentAfter is how long a task must have had no worker before it can be orphaned.
	AbsentAfter = 10 * time.Minute

	// tasksKept is how long a task without a rule outlasts its last worker.
	tasksKept      = 7 * 24 * time.Hour
	requestTimeout = 25 * time.Second
)

// bounds limit the rows of one queue.
type bounds struct {
	// rules counts the tasks with a limit or a pause. No task without one is added beyond names.
	rules, names, orphans, workers int
	// overrides counts those of a whole app, with its holds.
	overrides int
}

// Service is one broker's access to the registry. It is safe for concurrent use, and checks the grants in each context.
type Service struct {
	env    feature.Env
	bounds bounds
}

// New returns a service.
func New(env feature.Env) *Service {
	limits := bounds{rules: 2000, names: 5000, orphans: 1000, workers: 10_000, overrides: 2_000_000}
	return &Service{env: env, bounds: limits}
}

// Expire is a batch of the leader job that deletes workers that have left, unused tasks, and what limits no longer
// need.
func (s *Service) Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	if !s.env.DB.HasStep(migration.TaskActivity) {
		return 0, false, nil
	}
	rows, more, err = store.Expire(ctx, fenced, AbsentAfter, tasksKept)
	if err != nil || !s.env.DB.HasStep(migration.SharedLimits) {
		return rows, more, err
	}

	shared, moreShared, err := store.ExpireShared(ctx, fenced)
	return rows + shared, more || moreShared, err
}

// GrantedQueues returns the names of the app's queues for which the request meets a need, highest priority first. The
// error names the missing grant if there is none.
func GrantedQueues(ctx context.Context, app string, need func(queue string) grant.Need) ([]string, error) {
	var names []string
	for _, priority := range taskinfo.Priorities {
		if name := taskinfo.Queue(app, priority); grant.From(ctx).Allows(need(name)) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return nil, &grant.MissingError{Grant: need(taskinfo.Queue(app, "*")).String()}
	}
	return names, nil
}

// NoApp is the error for an app that has no queue with the group tasks.
func NoApp(app string) error {
	return feature.Refuse(http.StatusNotFound, "app_not_found",
		"app %s does not exist; start one of its workers, or run `waggle task list` to list the apps", app)
}

// findQueues returns those of an app's named queues that exist, or nothing unless one of them is routed.
func (s *Service) findQueues(ctx context.Context, tenant uuid.UUID, names []string) ([]store.Queue, error) {
	queues, err := store.FindQueues(ctx, s.env.DB, tenant, names)
	if !slices.ContainsFunc(queues, isRouted) {
		return nil, err
	}
	return queues, nil
}

func isRouted(queue store.Queue) bool { return queue.IsRouted }

// planner decides what to change in a queue. It may be called several times.
type planner func(queue store.Queue, stored store.Tasks) ([]store.Change, error)

// writer is pg.DB or pg.Fenced.
type writer interface {
	Write(ctx context.Context, run func(pg.Tx) error) error
}

// change applies a plan to all queues in one transaction, unless it has nothing to do.
func (s *Service) change(ctx context.Context, db writer, tenant uuid.UUID, queues []store.Queue, plan planner) error {
	stored, err := store.ReadTasks(ctx, s.env.DB, queues)
	if err != nil {
		return err
	}
	changes, err := planAll(queues, stored, plan)
	if err != nil || len(changes) == 0 {
		return err
	}

	err = db.Write(ctx, func(tx pg.Tx) error {
		locked, err := store.Lock(ctx, tx, queues)
		if err != nil {
			return err
		}
		changes, err = planAll(queues, locked, plan)
		if err != nil {
			return err
		}
		return write(ctx, tx, tenant, queues, changes)
	})

	// A failed commit may have taken effect, and a needless wake costs one poll.
	for _, queue := range queues {
		if slices.ContainsFunc(changes[queue.ID], store.Change.AltersRule) || altersLimits(changes) {
			s.env.Broker.AnnounceTaskRules(tenant, queue.Name, queue.Version)
		}
	}
	return err
}

// altersLimits reports whether any queue's limits change. The others may have had theirs from that queue.
func altersLimits(all map[int64][]store.Change) bool {
	alters := func(change store.Change) bool { return !slices.Equal(change.New.Limits, change.Old.Limits) }
	for _, changes := range all {
		if slices.ContainsFunc(changes, alters) {
			return true
		}
	}
	return false
}

func planAll(queues []store.Queue, stored map[int64]store.Tasks, plan planner) (map[int64][]store.Change, error) {
	all := map[int64][]store.Change{}
	for _, queue := range queues {
		tasks, exists := stored[queue.ID]
		if !exists {
			continue
		}

		changes, err := plan(queue, tasks)
		if err != nil {
			return nil, err
		}
		if len(changes) > 0 {
			all[queue.ID] = changes
		}
	}
	return all, nil
}

func write(ctx context.Context, tx pg.Tx, tenant uuid.UUID, queues []store.Queue, all map[int64][]store.Change) error {
	for _, queue := range queues {
		changes := all[queue.ID]
		if len(changes) == 0 {
			continue
		}

		if err := store.WriteTasks(ctx, tx, queue.ID, changes, altersLimits(all)); err != nil {
			return err
		}
		for _, change := range changes {
			auditChange(tx, tenant, queue.Name, change)
		}
	}
	return nil
}

func auditChange(tx pg.Tx, tenant uuid.UUID, queue string, change store.Change) {
	entry := audit.Change{Tenant: tenant, Queue: queue, Target: change.Task}
	switch {
	case !slices.Equal(change.New.Limits, change.Old.Limits):
		entry.Action = "task.limit"
		entry.Old = limitValues(change.Old.Limits)
		entry.New = limitValues(change.New.Limits)
	case change.New.Paused && !change.Old.Paused:
		entry.Action = "task.pause"
	case change.Old.Paused && !change.New.Paused:
		entry.Action = "task.resume"
	default:
		return
	}
	audit.Stage(tx, entry)
}

func limitValues(limits taskinfo.Limits) audit.Values {
	plain := limits.Plain()
	values := audit.Values{"concurrency": plain.Concurrency, "rate": plain.Rate, "by": plain.By}
	if !limits.IsPlain() {
		values["limits"] = limits
	}
	return values
}

// checkRules refuses changes that give a queue too many limits and pauses. A queue that has too many can lose some.
func (s *Service) checkRules(queue string, stored store.Tasks, changes []store.Change) error {
	count := func(rule store.Rule) int {
		if rule.Paused || len(rule.Limits) > 0 {
			return 1
		}
		return 0
	}

	before, added := 0, 0
	for _, task := range stored {
		before += count(task.Rule)
	}
	for _, change := range changes {
		added += count(change.New) - count(change.Old)
	}
	if added > 0 && before+added > s.bounds.rules {
		return feature.Refuse(http.StatusForbidden, "tasks_quota_exceeded",
			"queue %s may have %d tasks with a limit or a pause; resume some, or register them without a limit",
			queue, s.bounds.rules)
	}
	return nil
}
