package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// This file has the queries that compare schedules with workers. All need migration.DeclaredSchedules.

// Worker is a registered worker of an app.
type Worker struct {
	// Tenant owns the app.
	Tenant uuid.UUID
	// App is the app's name, and ID the one that the worker has chosen.
	App, ID string
	// Queues are those of the app that it may consume.
	Queues []string
	// Schedules has the sorted digests of the tasks whose schedules it declares.
	Schedules []string
	// LiveFor is how long a worker counts as live after it was seen.
	LiveFor time.Duration
}

// Findings is the result of a review.
type Findings struct {
	// Queues are the row IDs of the app's queues.
	Queues []int64
	// IsSteady says that the worker is live, and that Adopt has nothing to do for it.
	IsSteady bool
	// CronRemoved and NoWorker name the active schedules to which those reasons apply.
	CronRemoved, NoWorker []string
}

func (w *Worker) reviewArguments() []any {
	return []any{w.Tenant, w.App, taskinfo.Queues(w.App), w.Queues, w.LiveFor, w.ID, w.Schedules}
}

// Review finds the schedules in the worker's queues that no live worker declares.
func Review(ctx context.Context, db *pg.DB, w *Worker) (Findings, error) {
	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[Findings], sql("review"), w.reviewArguments()...)
	if err != nil {
		return Findings{}, err
	}
	return rows[0], nil
}

// ReviewLocked is Review for a transaction that has locked the schedules which it will pause.
func ReviewLocked(ctx context.Context, tx pg.Tx, w *Worker) (Findings, error) {
	rows, err := pg.Collect(ctx, tx, pgx.RowToStructByPos[Findings], sql("review"), w.reviewArguments()...)
	if err != nil {
		return Findings{}, err
	}
	return rows[0], nil
}

// Adopt records which schedules a worker declares, and locks them. It names those that the broker has paused.
func Adopt(ctx context.Context, tx pg.Tx, w *Worker) ([]string, error) {
	return pg.Collect(ctx, tx, pgx.RowTo[string], sql("adopt"), w.Tenant, w.App, w.Queues, w.ID, w.Schedules)
}

// Disown keeps a locked schedule out of reviews, from the commit until its next adoption.
func Disown(tx *pg.BundleTx, s *Schedule) { tx.Queue(sql("disown"), s.Tenant, s.Name) }
