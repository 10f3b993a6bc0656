package main

import (
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
	riverqueue "github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

const (
	riverFetchCooldown = 20 * time.Millisecond
	// riverPollInterval bounds the wait of a retry in an otherwise empty queue: River sends no notification for one.
	riverPollInterval = 100 * time.Millisecond
	riverStopTimeout  = 30 * time.Second
)

// riverVariants are those that apply to River, which has neither ordered keys nor brokers.
var riverVariants = []jobVariant{variantPlain, variantBacklog, variantSnapshot}

// errorLog is the log of both systems. It leaves out warnings, of which each planned failure would cause one.
var errorLog = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))

// riverJobs is River as a jobQueue. River batches completions by itself.
type riverJobs struct {
	pool     *pgxpool.Pool
	inserter *riverqueue.Client[pgx.Tx]
}

func startRiverJobs(ctx context.Context, pool *pgxpool.Pool) (*riverJobs, error) {
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: errorLog})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}

	inserter, err := riverqueue.NewClient(riverpgxv5.New(pool), &riverqueue.Config{Logger: errorLog})
	if err != nil {
		return nil, err
	}
	return &riverJobs{pool: pool, inserter: inserter}, nil
}

// send uses COPY, which is River's cheapest insert.
func (r *riverJobs) send(ctx context.Context, _ int, batch []message) error {
	options := &riverqueue.InsertOpts{Queue: jobQueueName}
	jobs := make([]riverqueue.InsertManyParams, len(batch))
	for i, m := range batch {
		jobs[i] = riverqueue.InsertManyParams{Args: job{string(m.payload)}, InsertOpts: options}
	}

	_, err := r.inserter.InsertManyFast(ctx, jobs)
	return err
}

// prepare gives the planner the statistics that autovacuum would provide on a database that has run for longer.
func (r *riverJobs) prepare(ctx context.Context) error {
	_, err := r.pool.Exec(ctx, "analyze river_job")
	return err
}

func (r *riverJobs) work(ctx context.Context, handlers int, handle func(context.Context, job) error) error {
	workers := riverqueue.NewWorkers()
	riverqueue.AddWorker(workers, &riverJobWorker{handle: handle})

	client, err := riverqueue.NewClient(riverpgxv5.New(r.pool), &riverqueue.Config{
		Queues:            map[string]riverqueue.QueueConfig{jobQueueName: {MaxWorkers: handlers}},
		Workers:           workers,
		FetchCooldown:     riverFetchCooldown,
		FetchPollInterval: riverPollInterval,
		Logger:            errorLog,
	})
	if err != nil {
		return err
	}

	// Cancelling Start's context would cancel the running jobs.
	detached := context.WithoutCancel(ctx)
	if err := client.Start(detached); err != nil {
		return err
	}
	<-ctx.Done()

	stopping, cancel := context.WithTimeout(detached, riverStopTimeout)
	defer cancel()
	return client.Stop(stopping)
}

func (r *riverJobs) completed(ctx context.Context, conn *pgx.Conn) (int, error) {
	var count int
	err := conn.QueryRow(ctx, "select count(*) from river_job where state = 'completed'").Scan(&count)
	return count, err
}

func (r *riverJobs) brokers() []*brokerProcess { return nil }

func (r *riverJobs) stop() {}

type riverJobWorker struct {
	riverqueue.WorkerDefaults[job]
	handle func(context.Context, job) error
}

// Work implements river.Worker.
func (w *riverJobWorker) Work(ctx context.Context, j *riverqueue.Job[job]) error {
	return w.handle(ctx, j.Args)
}

// NextRetry implements river.Worker. River makes a job that is due now available without waiting for its scheduler.
// For a zero or earlier time, it would use its default back-off.
func (w *riverJobWorker) NextRetry(*riverqueue.Job[job]) time.Time { return time.Now() }
