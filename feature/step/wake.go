package step

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
	"go.uber.org/zap"

	"waggle/feature/step/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// wakeJobs and wakeBytes are about what one transaction takes of each queue, whose rounds wait for it.
const wakeJobs, wakeBytes = 1000, 4 << 20

// waking is a transaction that wakes jobs. Its functions may run several times.
type waking struct {
	tenant uuid.UUID
	// queues are the names of those whose groups it locks.
	queues []string
	// find adds the statements that select the jobs.
	find func(batch *pgx.Batch)
	// record, unless it is nil, runs statements that depend on their results.
	record func(ctx context.Context, tx pg.Tx) error
	// found returns their idempotency keys by the row ID of their queue. It may add statements to the commit.
	found func(tx *pg.BundleTx) map[int64][]uuid.UUID
}

// wake needs a context that is bound to a history.
func (s *Service) wake(ctx context.Context, w waking) error {
	var locked []store.Locked
	var jobs map[int64][]uuid.UUID
	var woken []int64
	err := s.env.Transact(ctx, func(ctx context.Context, tx *pg.BundleTx) error {
		batch := &pgx.Batch{}
		store.LockApp(batch, w.tenant, w.queues, &locked)
		w.find(batch)
		if err := tx.Tx().SendBatch(ctx, batch).Close(); err != nil {
			return err
		}

		if w.record != nil {
			if err := w.record(ctx, tx.Tx()); err != nil {
				return err
			}
		}

		jobs = w.found(tx)
		woken = make([]int64, len(locked))
		for i, queue := range locked {
			if len(jobs[queue.Queue]) > 0 {
				store.QueueWake(tx, queue, jobs[queue.Queue], &woken[i])
			}
		}
		return nil
	})
	if err != nil {
		return err
	}

	for i, count := range woken {
		for _, key := range jobs[locked[i].Queue] {
			s.watches.Notify(key)
		}
		if count == 0 {
			continue
		}
		s.suspended.Add(w.tenant, -count)
		s.events.WithLabelValues("woken").Add(float64(count))
		s.open(ctx, jobinfo.Place{Queue: locked[i].Queue, Group: locked[i].Group, GroupName: taskinfo.Group})
	}
	return nil
}

// open tells the workers of a group that it has woken jobs. If that fails, the next poll finds them.
func (s *Service) open(ctx context.Context, group jobinfo.Place) {
	if !pg.TracksMessages(group.Group) {
		return
	}
	if err := s.env.Broker.OpenWoken(ctx, group); err != nil {
		s.env.Logger.Debug("woken jobs not opened", zap.Error(err))
	}
}

// queuesOf returns the names of an app's queues.
func queuesOf(app string) []string {
	queues := make([]string, len(taskinfo.Priorities))
	for i, priority := range taskinfo.Priorities {
		queues[i] = taskinfo.Queue(app, priority)
	}
	return queues
}
