package taskregistry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/taskregistry/store"
	"waggle/internal/domain/argument"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/lib/spelling"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// errNoOverride rolls back the reset of something that is not set.
var errNoOverride = errors.New("no override")

// Target is a limit, or its part for one value. Its names must be valid.
type Target struct {
	// Tenant owns the app.
	Tenant uuid.UUID
	// App and Limit are names. A task's own limit has one from taskinfo.Limits.Named.
	App, Limit string
	// Value is JSON text, or nil for all values.
	Value []byte
}

// SetLimit overrides the numbers that are not 0, until ResetLimit. It needs the manage grant for all queues of the app.
func (s *Service) SetLimit(ctx context.Context, target Target, numbers taskinfo.Override) error {
	if err := requireManage(ctx, target.App); err != nil {
		return err
	}

	check := func(limit taskinfo.Limit) error { return limit.With(numbers).Check() }
	return s.changeOverride(ctx, target, check, func(ctx context.Context, tx pg.Tx, old *store.LockedOverride) error {
		merged := taskinfo.Override{
			Concurrency: cmp.Or(numbers.Concurrency, old.Concurrency), Rate: cmp.Or(numbers.Rate, old.Rate),
		}
		target.audit(tx, "limit.set", old.Override, merged)
		_, err := s.writeOverride(ctx, tx, old, merged, nil)
		return err
	})
}

// ResetLimit removes one override with its hold, and reports whether there was one. It needs what SetLimit does. The
// limit need not be declared any more.
func (s *Service) ResetLimit(ctx context.Context, target Target) (removed bool, _ error) {
	if err := requireManage(ctx, target.App); err != nil {
		return false, err
	}

	err := s.changeOverride(ctx, target, nil, func(ctx context.Context, tx pg.Tx, old *store.LockedOverride) error {
		if !old.Exists {
			return errNoOverride
		}
		target.audit(tx, "limit.reset", old.Override, taskinfo.Override{})
		return store.DeleteOverride(ctx, tx, old)
	})
	if errors.Is(err, errNoOverride) {
		return false, nil
	}
	return err == nil, err
}

// HoldLimit lets no job start for a time, and returns when that or a longer hold ends. It needs the consume grant for a
// queue of the app.
func (s *Service) HoldLimit(ctx context.Context, target Target, length time.Duration) (until time.Time, _ error) {
	if _, err := GrantedQueues(ctx, target.App, toConsume); err != nil {
		return until, err
	}

	isValid := func(taskinfo.Limit) error { return nil }
	err := s.changeOverride(ctx, target, isValid, func(ctx context.Context, tx pg.Tx, old *store.LockedOverride) error {
		end, err := s.writeOverride(ctx, tx, old, old.Override, &length)
		if err == nil {
			until = end.UTC()
		}
		return err
	})
	return until, err
}

func toConsume(queue string) grant.Need { return grant.ToConsume(queue, taskinfo.Group) }

func requireManage(ctx context.Context, app string) error {
	for _, queue := range taskinfo.Queues(app) {
		if err := grant.Require(ctx, grant.ToManage(queue)); err != nil {
			return err
		}
	}
	return nil
}

// audit leaves out the value, which may be from an encrypted queue.
func (t Target) audit(tx pg.Tx, action string, before, after taskinfo.Override) {
	values := func(o taskinfo.Override) audit.Values {
		return audit.Values{"concurrency": o.Concurrency, "rate": o.Rate}
	}
	audit.Stage(tx, audit.Change{
		Tenant: t.Tenant, Action: action, Target: t.Limit, Old: values(before), New: values(after),
		Details: audit.Values{"app": t.App, "forValue": t.Value != nil},
	})
}

func (s *Service) writeOverride(
	ctx context.Context, tx pg.Tx, old *store.LockedOverride, numbers taskinfo.Override, hold *time.Duration,
) (heldUntil *time.Time, _ error) {
	if !old.Exists && old.Count >= s.bounds.overrides {
		return nil, feature.Refuse(http.StatusForbidden, "overrides_quota_exceeded",
			"an app may have %d overrides and holds; remove some with `waggle limit reset`", s.bounds.overrides)
	}
	return store.WriteOverride(ctx, tx, old, numbers, hold)
}

// changeOverride runs a change under the app's lock, and then wakes its pops. The limit must be declared and pass the
// check. Without a check, that is required only if the change finds no override.
func (s *Service) changeOverride(
	ctx context.Context, target Target, check func(taskinfo.Limit) error,
	change func(context.Context, pg.Tx, *store.LockedOverride) error,
) error {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.env.DB.RequireStep(ctx, migration.SharedLimits); err != nil {
		return err
	}
	queues, err := store.FindQueues(ctx, s.env.DB, target.Tenant, taskinfo.Queues(target.App))
	if err != nil {
		return err
	}
	declared, err := s.declaredLimits(ctx, queues)
	if err != nil {
		return err
	}

	refusal := target.check(declared, check)
	if refusal != nil && check != nil {
		return refusal
	}
	key, err := s.overrideKey(ctx, target, queues, refusal)
	if err != nil {
		return err
	}

	err = s.env.DB.Write(ctx, func(tx pg.Tx) error {
		old, err := store.LockOverride(ctx, tx, key)
		if old == nil || err != nil {
			return cmp.Or(err, NoApp(target.App))
		}
		return change(ctx, tx, old)
	})
	if errors.Is(err, errNoOverride) {
		return cmp.Or(refusal, err)
	}

	for _, queue := range queues { // a failed commit may have taken effect
		s.env.Broker.AnnounceTaskRules(target.Tenant, queue.Name, queue.Version)
	}
	return err
}

// declaredLimits returns the limits of all tasks in the queues, by name.
func (s *Service) declaredLimits(ctx context.Context, queues []store.Queue) (map[string]taskinfo.Limit, error) {
	stored, err := store.ReadTasks(ctx, s.env.DB, queues)
	declared := map[string]taskinfo.Limit{}
	for _, tasks := range stored {
		for name, task := range tasks {
			for _, limit := range task.Limits.Named(name) {
				declared[limit.Name] = limit
			}
		}
	}
	return declared, err
}

// check takes a further check, or nil.
func (t Target) check(declared map[string]taskinfo.Limit, further func(taskinfo.Limit) error) error {
	limit, isDeclared := declared[t.Limit]
	if !isDeclared {
		remedy := fmt.Sprintf("start a worker whose task has it, or check the name with `waggle limit list %s`", t.App)
		if near := spelling.NearMiss(t.Limit, slices.Sorted(maps.Keys(declared))); near != "" {
			remedy = fmt.Sprintf("did you mean %s?", near)
		}
		return feature.Refuse(http.StatusNotFound, "limit_not_found",
			"no worker of app %s has declared the limit %s; %s", t.App, t.Limit, remedy)
	}
	if t.Value != nil && limit.By == "" {
		return job.Invalid("the limit %s is not by an argument; leave out the value, or declare it with by", t.Limit)
	}
	if further == nil {
		return nil
	}

	limit.Name = "" // that of a task's second limit can be too long to declare
	if err := further(limit); err != nil {
		return job.Invalid("%v", err)
	}
	return nil
}

// overrideKey returns the refusal, unless that is nil, if the app has no row. Otherwise it creates the row, since the
// limit may have been stored before the database was finalized.
func (s *Service) overrideKey(
	ctx context.Context, target Target, queues []store.Queue, refusal error,
) (key store.OverrideKey, _ error) {
	if refusal == nil {
		if err := s.shareLimits(ctx, target.Tenant, target.App, queues); err != nil {
			return key, err
		}
	}
	app, err := store.FindApp(ctx, s.env.DB, target.Tenant, target.App)
	if app == nil {
		return key, cmp.Or(err, refusal, NoApp(target.App))
	}

	key = store.OverrideKey{App: app.ID, Limit: target.Limit}
	if target.Value == nil {
		return key, nil
	}
	hider, err := s.env.Keys.LimitKey(target.Tenant, target.App, app.LimitSecret)
	if err != nil {
		return key, errNoKey(target.App, err)
	}

	text := argument.Text(slices.Clone(target.Value))
	key.Hash, key.Text = hider.Hide(argument.HashText(text)), hider.Seal(text)
	return key, nil
}
