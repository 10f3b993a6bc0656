package taskregistry

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/taskregistry/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/tally"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// Registration is what a worker says of itself. Its names and limits must be valid.
type Registration struct {
	// Tenant owns the app.
	Tenant uuid.UUID
	// App is the app's name.
	App string
	// Worker is the worker's random ID.
	Worker string
	// Sender describes the process, so that its pops are not taken for those of an older worker.
	Sender tally.Worker
	// Tasks has the limits of each task by its name.
	Tasks map[string]taskinfo.Limits
	// Renew marks a repetition, which stores only the limits that no worker has stated.
	Renew bool
	// Stopped says that the worker has left.
	Stopped bool
}

// Registered is the result of a registration.
type Registered struct {
	// Routed is false until the database is finalized.
	Routed bool
	// Warnings name what was not stored. It is not nil.
	Warnings []string
}

// Register records a worker and the limits of its tasks, in the app's queues that it may consume. It returns
// pg.ErrNotFinalized if a limit cannot be enforced yet.
func (s *Service) Register(ctx context.Context, r Registration) (Registered, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	names, err := GrantedQueues(ctx, r.App, toConsume)
	if err != nil {
		return Registered{}, err
	}

	if err := r.checkNamedLimits(); err != nil {
		return Registered{}, err
	}

	err = s.env.DB.RequireStep(ctx, migration.TaskActivity)
	if errors.Is(err, pg.ErrNotFinalized) && (r.Stopped || !r.hasLimit()) {
		return Registered{Warnings: []string{}}, nil
	}
	if err != nil {
		return Registered{}, err
	}

	found := warnings{}
	err = s.register(ctx, &r, names, found)
	return Registered{Routed: true, Warnings: found.list()}, err
}

// has reports whether the limits of any task meet a condition.
func (r *Registration) has(condition func(taskinfo.Limits) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r.Tasks)), condition)
}

func (r *Registration) hasLimit() bool {
	return r.has(func(limits taskinfo.Limits) bool { return len(limits) > 0 })
}

func (s *Service) register(ctx context.Context, r *Registration, names []string, found warnings) error {
	isRecorded := false
	if r.Renew && !r.Stopped {
		var err error
		isRecorded, err = store.Renew(ctx, s.env.DB, r.Tenant, names, r.Worker)
		if err != nil || isRecorded && !r.hasLimit() {
			return err
		}
	}

	all, err := store.FindQueues(ctx, s.env.DB, r.Tenant, taskinfo.Queues(r.App))
	queues := slices.DeleteFunc(slices.Clone(all), func(q store.Queue) bool { return !slices.Contains(names, q.Name) })
	switch {
	case err != nil:
		return err
	case r.Stopped:
		return store.StopWorker(ctx, s.env.DB, queues, r.Worker)
	case !slices.ContainsFunc(queues, isRouted): // not 404, which workers take for an older broker
		return feature.Refuse(http.StatusConflict, "app_not_declared",
			"app %s has no queue with the group tasks; declare it first, or restart the worker", r.App)
	}

	if err := s.prepareLimits(ctx, r, all); err != nil {
		return err
	}
	ruled := queues
	if len(r.namedLimits()) > 0 { // each priority must count the task's jobs
		ruled = all
	}
	plan := func(queue store.Queue, stored store.Tasks) ([]store.Change, error) {
		return s.planRegistration(ctx, r, queue.Name, stored, found)
	}
	if err := s.change(ctx, s.env.DB, r.Tenant, ruled, plan); err != nil || isRecorded {
		return err
	}
	return s.addWorker(ctx, r, queues, found)
}

func (s *Service) planRegistration(
	ctx context.Context, r *Registration, queue string, stored store.Tasks, found warnings,
) ([]store.Change, error) {
	rows := len(stored)
	var changes []store.Change
	for _, name := range slices.Sorted(maps.Keys(r.Tasks)) {
		task, exists := stored[name]
		change := store.Change{Task: name, Old: task.Rule, New: task.Rule, Registers: true}
		change.New.Orphaned = false

		limits := r.Tasks[name]
		lacksManage := grant.Require(ctx, grant.ToManage(queue))
		if slices.ContainsFunc(slices.Concat(limits, task.Limits), isNamed) {
			lacksManage = requireManage(ctx, r.App)
		}

		isStated := r.Renew && task.IsRegistered
		lacksDefaults := slices.Equal(limits.WithoutDefaults(), task.Limits) // as stored by an older worker or broker
		switch {
		case slices.Equal(limits, task.Limits), isStated && len(limits) == 0:
		case isStated && !lacksDefaults:
			found.add("the limit of task %s is not the one of this worker, because a worker that started later or an "+
				"operator has changed it; restart this worker to state it again", name)
		case lacksManage == nil:
			change.New.Limits = limits
		case len(task.Limits) > 0:
			found.add("task %s keeps its stored limit; start a worker with the grant manage:%s.* to change it",
				name, r.App)
		case r.Renew:
			found.add("the limit of task %s is not enforced; start a worker with the grant manage:%s.*", name, r.App)
			change.Registers = false
		default:
			return nil, lacksManage
		}

		isNeedless := !change.AltersRule() && (task.IsFresh || !change.Registers)
		isSurplus := !change.AltersRule() && !exists && rows >= s.bounds.names
		if isNeedless || isSurplus {
			continue
		}
		if !exists {
			rows++
		}
		changes = append(changes, change)
	}

	changes = agreeOnNamedLimits(stored, changes, r.Renew)
	if err := checkLimitNames(stored, changes); err != nil {
		return nil, err
	}
	return changes, s.checkRules(queue, stored, changes)
}

func (s *Service) addWorker(ctx context.Context, r *Registration, queues []store.Queue, found warnings) error {
	sender := r.Sender.Stored()
	worker := store.Worker{ID: r.Worker, Name: sender.Name, Client: sender.Client}
	worker.Tasks = slices.AppendSeq([]string{}, maps.Keys(r.Tasks))
	slices.Sort(worker.Tasks)

	fits, err := store.AddWorker(ctx, s.env.DB, queues, worker, s.bounds.workers)
	if err == nil && !fits {
		found.add("app %s has had more than %d workers in ten minutes; this one receives jobs, but is not listed",
			r.App, s.bounds.workers)
	}
	return err
}

// warnings is a set, because a plan repeats them for each queue and each attempt.
type warnings map[string]bool

func (w warnings) add(format string, args ...any) { w[fmt.Sprintf(format, args...)] = true }

func (w warnings) list() []string {
	list := slices.AppendSeq([]string{}, maps.Keys(w))
	slices.Sort(list)
	return list
}
