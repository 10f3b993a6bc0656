package queuecopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// limitPage is the most values that a broker lists at once.
const limitPage = 1000

// overrideKey selects a limit, or one of its values.
type overrideKey struct {
	name, value string
	hasValue    bool
}

func (k overrideKey) in(app string) client.LimitRef {
	ref := client.LimitRef{App: app, Name: k.name}
	if k.hasValue {
		ref.Value, _ = json.Marshal(k.value) // a value and its text are the same to a limit
	}
	return ref
}

// override is what has been set or held for an overrideKey.
type override struct {
	numbers client.LimitOverride
	// heldUntil is by this process's clock, since those of the two databases may differ.
	heldUntil time.Time
}

// appOverrides is what one side has for an app.
type appOverrides struct {
	overrides map[overrideKey]override
	// leftovers names the limits with overrides that apply to no job: no task has the limit, or it has no argument.
	leftovers []string
}

// copyOverrides gives the target the overrides and holds of an app's limits. It does nothing if there are none, because
// workers state the limits themselves. Each queue of the app calls it, and later calls find most of the work done.
func (q *Queue) copyOverrides(ctx context.Context, app string) error {
	source, err := readOverrides(ctx, q.From, app)
	if err != nil {
		return fmt.Errorf("list the source's limits: %w", err)
	}
	if len(source.leftovers) > 0 && q.Warn != nil {
		q.Warn(fmt.Sprintf("queue %q: overrides of the limits %s apply to no task, and stay behind",
			q.Name, strings.Join(source.leftovers, ", ")))
	}
	if len(source.overrides) == 0 {
		return nil
	}

	err = q.declareLimits(ctx, app)
	if err == nil {
		err = q.writeOverrides(ctx, app, source.overrides)
	}
	if errors.Is(err, client.ErrUnsupported) {
		return fmt.Errorf("app %s has overrides or holds of limits that the target cannot store; upgrade it to "+
			"0.8.0 or later and run `waggle migrate finalize` there, or remove them with `waggle limit reset`", app)
	}
	if err != nil {
		return fmt.Errorf("copy the overrides of limits: %w", err)
	}
	return nil
}

// readOverrides finds none on a cluster that cannot have any.
func readOverrides(ctx context.Context, c *client.Client, app string) (appOverrides, error) {
	found := appOverrides{overrides: map[overrideKey]override{}}
	for query := (client.LimitQuery{App: app, Limit: limitPage}); ; {
		page, err := c.Admin().Limits(ctx, query)
		if errors.Is(err, client.ErrUnsupported) || errors.Is(err, client.ErrNotFound) {
			return found, nil
		}
		if err == nil {
			err = found.add(&page)
		}
		if err != nil || !page.Truncated {
			return found, err
		}
		query.After = page.NextAfter
	}
}

func (a *appOverrides) add(page *client.LimitList) error {
	declared := map[string]client.LimitStatus{}
	for _, limit := range page.Limits {
		if len(limit.Tasks) > 0 {
			declared[limit.Name] = limit
		}
		a.addUse(&limit.LimitUse, len(limit.Tasks) > 0, page.At)
	}

	for _, use := range page.Values {
		applies := declared[use.Name].By != ""
		if applies && use.Value == nil {
			return fmt.Errorf("the broker cannot decrypt the values of the limit %s; check its --encryption-keys-file",
				use.Name)
		}
		a.addUse(&use, applies, page.At)
	}
	return nil
}

// addUse takes the database's time at which the use was read.
func (a *appOverrides) addUse(use *client.LimitUse, applies bool, at time.Time) {
	if use.Override == (client.LimitOverride{}) && use.HeldUntil.IsZero() {
		return
	}
	if !applies {
		if !slices.Contains(a.leftovers, use.Name) {
			a.leftovers = append(a.leftovers, use.Name)
		}
		return
	}

	key, set := overrideKey{name: use.Name}, override{numbers: use.Override}
	if use.Value != nil {
		key.value, key.hasValue = *use.Value, true
	}
	if !use.HeldUntil.IsZero() {
		set.heldUntil = time.Now().Add(min(use.HeldUntil.Sub(at), taskinfo.MaxHold))
	}
	a.overrides[key] = set
}

// declareLimits states the source's limits as a worker that stops at once. Only a declared limit can be overridden.
func (q *Queue) declareLimits(ctx context.Context, app string) error {
	list, err := q.From.Admin().Tasks(ctx, client.TaskQuery{App: app})
	if err != nil {
		return fmt.Errorf("source: %w", err)
	}

	var limited []client.RegisteredTask
	for i := range list.Tasks {
		if task := &list.Tasks[i]; len(task.Limits) > 0 {
			limited = append(limited, client.RegisteredTask{Name: task.Task, Limits: task.Limits})
		}
	}

	for tasks := range slices.Chunk(limited, taskinfo.MaxTasks) {
		worker := client.TaskRegistration{App: app, Worker: uuid.NewString(), Tasks: tasks}
		if _, err := q.To.RegisterTasks(ctx, worker); err != nil {
			return err
		}

		worker.Stopped = true
		if _, err := q.To.RegisterTasks(ctx, worker); err != nil {
			return err
		}
	}
	return nil
}

func (q *Queue) writeOverrides(ctx context.Context, app string, wanted map[overrideKey]override) error {
	target, err := readOverrides(ctx, q.To, app)
	if err != nil {
		return err
	}

	writers, running := errgroup.WithContext(ctx)
	writers.SetLimit(concurrency)
	for key, want := range wanted {
		if running.Err() != nil {
			break
		}
		writers.Go(func() error { return q.writeOverride(running, key.in(app), want, target.overrides[key]) })
	}
	if err := writers.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}

func (q *Queue) writeOverride(ctx context.Context, limit client.LimitRef, want, stored override) error {
	if want.numbers != stored.numbers && want.numbers != (client.LimitOverride{}) {
		if err := q.To.SetLimit(ctx, limit, want.numbers); err != nil {
			return err
		}
	}

	rest := time.Until(want.heldUntil)
	if rest <= 0 || !want.heldUntil.After(stored.heldUntil) {
		return nil
	}
	_, err := q.To.HoldLimit(ctx, limit, rest)
	return err
}
