// Package store holds the SQL of the task registry. All of it needs migration.TaskActivity.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/sqlfs"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Queue is one of an app's queues.
type Queue struct {
	// ID is the row ID.
	ID int64
	// Name ends with the priority.
	Name string
	// Version is that of its options.
	Version int64
	// IsRouted says that it has the group tasks, with key or message delivery.
	IsRouted bool
}

// FindQueues returns those of the named queues that exist, in the same order.
func FindQueues(ctx context.Context, db *pg.DB, tenant uuid.UUID, names []string) ([]Queue, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Queue], sql("find_queues"), tenant, names)
}

func idsOf(queues []Queue) []int64 {
	ids := make([]int64, len(queues))
	for i, queue := range queues {
		ids[i] = queue.ID
	}
	return ids
}

// Worker is a row of waggle.task_worker.
type Worker struct {
	// ID is the one that the worker has chosen.
	ID string
	// Name and Client are as in tally.Worker.
	Name, Client string
	// Tasks has no name twice.
	Tasks []string
}

// Renew records that a worker is alive, in one round trip. It reports false if the worker or one of its tasks must be
// registered again.
func Renew(ctx context.Context, db *pg.DB, tenant uuid.UUID, queues []string, worker string) (done bool, _ error) {
	err := db.WriteIdempotent(ctx, func(batch *pgx.Batch) {
		renew := batch.Queue(sql("renew"), tenant, queues, worker, freshFor.Seconds())
		renew.QueryRow(func(row pgx.Row) error { return row.Scan(&done) })
	})
	return done, err
}

// AddWorker records a worker, and reports false if a queue has too many others.
func AddWorker(ctx context.Context, db *pg.DB, queues []Queue, w Worker, limit int) (fits bool, _ error) {
	err := db.Write(ctx, func(tx pg.Tx) error {
		tag, err := tx.Exec(ctx, sql("add_worker"), idsOf(queues), w.ID, w.Name, w.Client, w.Tasks, limit)
		fits = tag.RowsAffected() == int64(len(queues))
		return err
	})
	return fits, err
}

// StopWorker records that a worker has left.
func StopWorker(ctx context.Context, db *pg.DB, queues []Queue, worker string) error {
	return db.WriteIdempotent(ctx, func(batch *pgx.Batch) { batch.Queue(sql("stop_worker"), idsOf(queues), worker) })
}

// Expire deletes a batch of the workers and of the tasks without a rule that have not been seen for the given times,
// and of the rates that have refilled.
func Expire(ctx context.Context, fenced *pg.Fenced, workersKept, tasksKept time.Duration) (int64, bool, error) {
	const batch = 5000
	workers, err := fenced.Exec(ctx, sql("expire_workers"), workersKept.Seconds(), batch)
	if err != nil {
		return 0, false, err
	}
	tasks, err := fenced.Exec(ctx, sql("expire_tasks"), tasksKept.Seconds(), batch)
	if err != nil {
		return workers, false, err
	}

	rates, more, err := sweep.Run(ctx, fenced, sql("expire_rates"), batch)
	return workers + tasks + rates, more || max(workers, tasks) >= batch, err
}
