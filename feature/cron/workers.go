package cron

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/feature/cron/store"
	statsstore "waggle/feature/taskstats/store"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// The schedule of a task follows the workers of its app. A worker's registration adopts the schedules that it declares,
// and pauses adopted ones that no live worker declares. Only registrations do so, so an app without workers keeps its
// schedules. A pause and an adoption both lock the schedule, and the pause reads the workers after that.
//
// The broker's pause has a reason, and only such a pause ends by itself. The schedule then catches up by its policy,
// because its worker may only have been down.

// restartWindow is how far a schedule catches up after its task has run without it. That covers the restart of the one
// worker that declares it, but not the ticks that were meant to be left out.
const restartWindow = 10 * time.Minute

// Worker is a registered worker of an app. The methods that take one need migration.DeclaredSchedules.
type Worker = store.Worker

// Adopt records which schedules a worker declares, and resumes those that the broker has paused.
func (s *Service) Adopt(ctx context.Context, worker *Worker) error {
	return s.changeAll(ctx, func(ctx context.Context, tx *pg.BundleTx) ([]audit.Change, error) {
		names, err := store.Adopt(ctx, tx.Tx(), worker)
		if err != nil {
			return nil, err
		}
		paused, err := s.lockAll(ctx, tx, worker.Tenant, names)
		if err != nil {
			return nil, err
		}

		var changes []audit.Change
		for _, schedule := range paused {
			changes = append(changes, s.resume(tx, schedule))
		}
		return changes, nil
	})
}

// Reclaim resumes a schedule if the broker has paused it. It serves a declaration, whose worker may never say which
// schedules are its own. The schedule therefore follows no worker until its next adoption.
func (s *Service) Reclaim(ctx context.Context, tenant uuid.UUID, name string) error {
	return s.changeAll(ctx, func(ctx context.Context, tx *pg.BundleTx) ([]audit.Change, error) {
		found, err := s.lockAll(ctx, tx, tenant, []string{name})
		if err != nil || len(found) == 0 || found[0].Hold.Reason == "" {
			return nil, err
		}

		store.Disown(tx, found[0])
		return []audit.Change{s.resume(tx, found[0])}, nil
	})
}

// ReviewAfterChange pauses the schedules whose tasks run without them, after a worker has started or stopped. The
// workers of other tasks may be about to do the same, so those are left to a renewal.
func (s *Service) ReviewAfterChange(ctx context.Context, worker *Worker) error {
	found, err := store.Review(ctx, s.env.DB, worker)
	if err != nil {
		return err
	}
	return s.pauseUndeclared(ctx, worker, found.Queues, found.CronRemoved)
}

// ReviewBeforeRenewal pauses the schedules that no live worker declares. It does nothing and reports false if the
// worker needs Adopt. That includes one whose renewal is late: after an outage, the others only seem to be gone.
func (s *Service) ReviewBeforeRenewal(ctx context.Context, worker *Worker) (isSteady bool, _ error) {
	found, err := store.Review(ctx, s.env.DB, worker)
	if err != nil || !found.IsSteady {
		return false, err
	}
	return true, s.pauseUndeclared(ctx, worker, found.Queues, slices.Concat(found.CronRemoved, found.NoWorker))
}

// pauseUndeclared pauses those of the named schedules that are still undeclared once they are locked.
func (s *Service) pauseUndeclared(ctx context.Context, worker *Worker, queues []int64, names []string) error {
	if len(names) == 0 {
		return nil
	}
	mayBeDeclared, err := s.hasUnregisteredWorkers(ctx, queues)
	if err != nil || mayBeDeclared {
		return err
	}

	return s.changeAll(ctx, func(ctx context.Context, tx *pg.BundleTx) ([]audit.Change, error) {
		locked, err := s.lockAll(ctx, tx, worker.Tenant, names)
		if err != nil {
			return nil, err
		}
		found, err := store.ReviewLocked(ctx, tx.Tx(), worker)
		if err != nil {
			return nil, err
		}

		var changes []audit.Change
		for _, schedule := range locked {
			if slices.Contains(found.CronRemoved, schedule.Name) {
				changes = append(changes, s.pause(tx, schedule, store.CronRemoved))
			} else if slices.Contains(found.NoWorker, schedule.Name) {
				changes = append(changes, s.pause(tx, schedule, store.NoWorker))
			}
		}
		return changes, nil
	})
}

// hasUnregisteredWorkers finds workers such as those of 0.6.0, which may declare any schedule.
func (s *Service) hasUnregisteredWorkers(ctx context.Context, ids []int64) (bool, error) {
	queues := make([]statsstore.Queue, len(ids))
	for i, id := range ids {
		queues[i].ID = id
	}

	counts, err := statsstore.CountOlderWorkers(ctx, s.env.DB, queues)
	return slices.ContainsFunc(counts, func(count statsstore.OlderWorkers) bool { return count.Count > 0 }), err
}

// lockAll locks the named schedules in order, and returns those that exist.
func (s *Service) lockAll(
	ctx context.Context, tx *pg.BundleTx, tenant uuid.UUID, names []string,
) (locked []*Schedule, _ error) {
	for _, name := range slices.Sorted(slices.Values(names)) {
		schedule, err := store.Lock(ctx, tx.Tx(), tenant, name)
		if err != nil {
			return nil, err
		}
		if schedule != nil {
			locked = append(locked, schedule)
		}
	}
	return locked, store.LoadFired(ctx, s.env.DB, tx.Tx(), locked)
}

// pause stops a locked schedule that is active.
func (s *Service) pause(tx *pg.BundleTx, schedule *Schedule, reason store.PauseReason) audit.Change {
	old := schedule.Settings()
	if !owes(schedule, tx.Clock.Server) {
		schedule.Hold.Owed = schedule.NextAt
	}
	schedule.Hold.Reason = reason
	schedule.NextAt = nil

	store.Advance(s.env.DB, tx, schedule)
	return changeFrom(old, schedule)
}

// resume continues a locked schedule that the broker has paused. The next tick reports an invalid expression.
func (s *Service) resume(tx *pg.BundleTx, schedule *Schedule) audit.Change {
	old, now := schedule.Settings(), tx.Clock.Server
	e, err := parse(schedule.Cron, schedule.Timezone)
	if err != nil {
		schedule.Hold = store.Hold{}
		schedule.NextAt = new(now.Add(minRecheck))
	} else {
		schedule.Hold = store.Hold{Owed: oldestMissed(e, schedule, now)}
		schedule.NextAt = nextAttempt(e.resume(now, schedule.LastAt), schedule, now)
	}

	store.Advance(s.env.DB, tx, schedule)
	return changeFrom(old, schedule)
}

// oldestMissed returns the first tick that a schedule catches up after the broker's pause, or nil.
func oldestMissed(e expression, schedule *Schedule, now time.Time) *time.Time {
	if !owes(schedule, now) {
		return nil
	}

	first, earliest := *schedule.Hold.Owed, now.Add(-restartWindow)
	if schedule.Hold.Reason == store.CronRemoved && first.Before(earliest) {
		first = e.next(earliest)
	}
	missed := e.latest(first, now, catchUpTicks[schedule.CatchUp])
	if len(missed) == 0 {
		return nil
	}
	return &missed[0]
}

func changeFrom(old audit.Values, schedule *Schedule) audit.Change {
	return audit.Change{
		Tenant: schedule.Tenant, Action: "schedule.configure", Queue: schedule.Queue, Target: schedule.Name,
		Old: old, New: schedule.Settings(),
	}
}

// changeAll runs a transaction that pauses or resumes schedules, and audits and logs its changes.
func (s *Service) changeAll(
	ctx context.Context, run func(context.Context, *pg.BundleTx) ([]audit.Change, error),
) error {
	var changes []audit.Change
	var audited audit.Pending
	err := s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) (err error) {
		changes, err = run(ctx, tx)
		if err != nil {
			return err
		}
		audited, err = audit.Insert(ctx, tx.Tx(), changes...)
		return err
	})
	audited.End(err)
	if err != nil {
		return err
	}

	for _, change := range changes {
		s.env.Logger.Info("schedule paused or resumed for its workers", zap.Stringer("tenant", change.Tenant),
			zap.String("schedule", change.Target), zap.Any("settings", change.New))
		s.Loop.Expect(0)
	}
	return nil
}
