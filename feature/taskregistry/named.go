package taskregistry

import (
	"cmp"
	"maps"
	"net/http"
	"slices"

	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/taskregistry/store"
	"waggle/internal/domain/taskinfo"
)

// namedLimits has what the tasks of each named limit share, by its name.
type namedLimits map[string]taskinfo.Limit

func isNamed(limit taskinfo.Limit) bool { return limit.Name != "" }

func (n namedLimits) add(limits taskinfo.Limits) {
	for _, limit := range limits {
		if isNamed(limit) {
			n[limit.Name] = limit.Shared()
		}
	}
}

// applyTo returns a task's limits with these numbers. The task keeps its default while the argument is the same.
func (n namedLimits) applyTo(limits taskinfo.Limits) taskinfo.Limits {
	limits = slices.Clone(limits)
	for i, own := range limits {
		shared, isShared := n[own.Name]
		if !isShared {
			continue
		}

		if shared.By == own.By {
			shared.Default = own.Default
		}
		limits[i] = shared
	}
	return limits
}

func (r *Registration) namedLimits() namedLimits {
	named := namedLimits{}
	for _, limits := range r.Tasks {
		named.add(limits)
	}
	return named
}

// checkNamedLimits refuses a worker that contradicts itself.
func (r *Registration) checkNamedLimits() error {
	named := r.namedLimits()
	for _, limits := range r.Tasks {
		for _, limit := range limits {
			if limit.Name != "" && limit.Shared() != named[limit.Name] {
				return job.Invalid("the limit %s is declared in two ways; give all its tasks the same numbers and by",
					limit.Name)
			}
		}
	}
	return nil
}

// agreeOnNamedLimits returns changes after which all tasks of a named limit have the same numbers: those of a worker
// that starts, or the stored ones for a renewal.
func agreeOnNamedLimits(stored store.Tasks, changes []store.Change, isRenewal bool) []store.Change {
	named := namedLimits{}
	isChanged := map[string]bool{}
	for _, change := range changes {
		isChanged[change.Task] = true
		if !slices.Equal(change.New.Limits, change.Old.Limits) {
			named.add(change.New.Limits)
		}
	}
	if len(named) == 0 {
		return changes
	}

	for _, name := range slices.Sorted(maps.Keys(stored)) {
		rule := stored[name].Rule
		if isRenewal {
			named.add(rule.Limits)
		} else if !isChanged[name] && !slices.Equal(named.applyTo(rule.Limits), rule.Limits) {
			changes = append(changes, store.Change{Task: name, Old: rule, New: rule})
		}
	}

	for i := range changes {
		changes[i].New.Limits = named.applyTo(changes[i].New.Limits)
	}
	return changes
}

// checkLimitNames refuses changes after which a task's own limit has the name of another limit.
func checkLimitNames(stored store.Tasks, changes []store.Change) error {
	limitsOf := map[string]taskinfo.Limits{}
	for name, task := range stored {
		limitsOf[name] = task.Limits
	}
	for _, change := range changes {
		limitsOf[change.Task] = change.New.Limits
	}

	owners := map[string]string{} // empty for a named limit
	for task, limits := range limitsOf {
		named := namedLimits{}
		named.add(limits)
		for i, limit := range limits.Named(task) {
			owner := ""
			if i < len(limits)-len(named) {
				owner = task
			}

			if other, isTaken := owners[limit.Name]; isTaken && other != owner {
				return feature.Refuse(http.StatusConflict, "limit_name_taken",
					"%s is also the name of the own limit of task %s; rename the shared limit, "+
						"or remove the task's with `waggle task unlimit`", limit.Name, cmp.Or(owner, other))
			}
			owners[limit.Name] = owner
		}
	}
	return nil
}
