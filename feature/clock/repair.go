package clock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature"
	"waggle/feature/clock/store"
)

const (
	// settleTime is how long after a step a transaction that began before it may still commit, as a rule. Every repair
	// runs once more after that.
	settleTime = 20 * time.Second
	// recheck is the longest pause of a repair until then, and maxPause afterwards.
	recheck, maxPause = 2 * time.Second, time.Minute
	// minPause and restFactor bound a repair's load: it reads its whole table, and then rests for that multiple of the
	// time that it took.
	minPause, restFactor = 100 * time.Millisecond, 4
)

// repairs is the work that one step back leaves. It is not safe for concurrent use.
type repairs struct {
	env     feature.Env
	step    store.Step
	pending []*repair
}

type repair struct {
	name string
	run  Repair
	// notBefore is by the broker's clock.
	notBefore time.Time
	done      bool
}

func (m *Monitor) newRepairs(step store.Step) *repairs {
	work := &repairs{env: m.env, step: step}
	rewind := func(ctx context.Context, _ time.Time) (*time.Time, error) { return nil, m.rewind(ctx, step.Corrects) }
	work.pending = append(work.pending, &repair{name: "schedules", run: rewind})

	for _, r := range store.Repairs {
		if r.OnlyIfCorrected && !step.Corrects {
			continue
		}
		run := func(ctx context.Context, stepAt time.Time) (*time.Time, error) { return r.Run(ctx, m.env.DB, stepAt) }
		work.pending = append(work.pending, &repair{name: r.Name, run: run})
	}
	work.pending = append(work.pending, &repair{name: "tables of applications", run: m.tables})
	return work
}

// run runs the repairs that are due, and returns the time until the next is. One that fails does not stop the others.
// now is the database's time.
func (w *repairs) run(ctx context.Context, now time.Time) (time.Duration, error) {
	var errs []error
	wait, finished := maxPause, true
	read := time.Now()
	for _, r := range w.pending {
		if !r.done && !time.Now().Before(r.notBefore) {
			errs = append(errs, w.runOne(ctx, r, now.Add(time.Since(read))))
		}
		if !r.done {
			wait, finished = min(wait, time.Until(r.notBefore)), false
		}
	}

	if finished {
		return wait, store.Finish(ctx, w.env.DB, w.step)
	}
	return wait, errors.Join(errs...)
}

func (w *repairs) runOne(ctx context.Context, r *repair, now time.Time) error {
	began := time.Now()
	next, err := r.run(ctx, w.step.At)
	rest := max(restFactor*time.Since(began), minPause)

	settled := now.Sub(w.step.At) > settleTime
	pause := maxPause
	if !settled || err != nil {
		pause = recheck
	}
	if next != nil {
		pause = min(pause, next.Sub(now))
	}
	r.notBefore = time.Now().Add(max(pause, rest))
	r.done = settled && next == nil && err == nil

	if err != nil {
		return fmt.Errorf("repair %s: %w", r.name, err)
	}
	return nil
}
