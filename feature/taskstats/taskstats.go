// Package taskstats reports on tasks: what waits and runs now, and what has ended lately.
//
// # Figures
//
// Each broker counts the attempts that its rounds end on a tally.TaskSheet, and adds it to shared rows once per
// interval, as package groupstats does for groups. A broker that is killed loses its last interval.
//
// # Backlogs
//
// Nothing stores a task's backlog. A survey counts the open messages by their task, and the unread messages of each
// task's own partitions by their offsets. Only its header tells the task of an unread message in a shared partition,
// so the survey reads the first few of those. If it leaves any unread, the counts of that queue are minimums.
// Replayed dead letters whose task no round has read are counted in the same two ways. Woken jobs name their task.
//
// Suspended jobs are no backlog. Lists and gauges count them separately, up to a bound for each queue.
//
// # Limits
//
// A limit's counts are the sums of its tasks. Those of its values come from the open messages, which have their hashes.
// The list of limits also reads the first unread jobs of each task's own partitions.
// The tokens of a rate are not read, so a rate counts as the cause whenever jobs wait and no gate is closed.
//
// Surveys serve the list of tasks, the gauges for Prometheus, and the leader's search for orphaned tasks. They lock
// nothing and use several snapshots, so they can miss a job that a round reads at that moment.
package taskstats

import (
	"context"
	"errors"
	"fmt"
	"time"

	"waggle/feature"
	"waggle/feature/groupstats"
	"waggle/feature/taskregistry"
	"waggle/feature/taskstats/store"
	"waggle/internal/domain/tally"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

const readTimeout = 20 * time.Second

// bounds limit the work of one survey.
type bounds struct {
	store.Bounds
	// queues counts those that are surveyed together, and peekBytes what is read of their shared partitions.
	queues, peekBytes int
}

// Service is one broker's access to the reports. It is safe for concurrent use, and checks the grants in each context.
type Service struct {
	env      feature.Env
	registry *taskregistry.Service
	bounds   bounds
}

// New returns a service.
func New(env feature.Env, registry *taskregistry.Service) *Service {
	perQueue := store.Bounds{OpenRows: 200_000, Suspended: 100_000, Partitions: 100_000, Tasks: 5000, Routes: 20_000}
	return &Service{env: env, registry: registry, bounds: bounds{Bounds: perQueue, queues: 600, peekBytes: 4 << 20}}
}

// Flush stores what this broker has counted, and sends nothing if that is nothing. It is called once per interval.
// After a failure, the counts stay on the sheet.
func Flush(ctx context.Context, db *pg.DB, sheet *tally.TaskSheet) error {
	ctx = pg.InHistory(ctx, db.CurrentHistory())
	batch, dropped := sheet.Take()
	if len(batch) == 0 {
		return nil
	}

	err := db.RequireStep(ctx, migration.TaskActivity)
	if errors.Is(err, pg.ErrNotFinalized) {
		return nil
	}
	if err == nil {
		err = store.WriteCounts(ctx, db, batch)
	}
	if err != nil && db.IsCurrent(pg.HistoryOf(ctx)) && !errors.Is(err, pg.ErrUnknownOutcome) {
		sheet.GiveBack(batch)
	}
	if err == nil && dropped > 0 {
		return fmt.Errorf("%d attempts of tasks did not fit in memory; use fewer task names", dropped)
	}
	return err
}

// Expire is a batch of the leader job that deletes old figures.
func Expire(ctx context.Context, db *pg.DB, fenced *pg.Fenced) (rows int64, more bool, err error) {
	if !db.HasStep(migration.TaskActivity) {
		return 0, false, nil
	}
	return store.Expire(ctx, fenced, groupstats.FineSpan+time.Hour, groupstats.MaxSpan+24*time.Hour)
}
