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
	"golang.org/x/sync/errgroup"
)

const riverStopTimeout = 30 * time.Second

// riverPace says how often a River worker may fetch jobs, and how often it does without a notification. Zero selects
// River's default.
type riverPace struct{ cooldown, poll time.Duration }

// backlogPace polls often, because River sends no notification for a retry in an otherwise empty queue.
var backlogPace = riverPace{cooldown: 20 * time.Millisecond, poll: 100 * time.Millisecond}

// riverVariants are those that apply to River, which has neither ordered keys nor brokers.
var riverVariants = []jobVariant{variantPlain, variantBacklog, variantSnapshot}

// errorLog is the log of both systems. It leaves out warnings, of which each planned failure would cause one.
var errorLog = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))

// riverJobs is River as a jobQueue. River batches completions by itself.
type riverJobs struct {
	layout   jobLayout
	pace     riverPace
	pool     *pgxpool.Pool
	inserter *riverqueue.Client[pgx.Tx]
}

func startRiverJobs(ctx context.Context, pool *pgxpool.Pool, layout jobLayout, pace riverPace) (*riverJobs, error) {
	migrator, err := rivermigrate.New(riverpgxv5.New(pool), &rivermigrate.Config{Logger: errorLog})
	if err != nil {
		return nil, err
	}
	if _, err := migrator.Migrate(ctx, rivermigrate.DirectionUp, nil); err != nil {
		return nil, err
	}

	// The cooldown also limits how often an insert notifies the workers.
	config := &riverqueue.Config{FetchCooldown: pace.cooldown, Logger: errorLog}
	inserter, err := riverqueue.NewClient(riverpgxv5.New(pool), config)
	if err != nil {
		return nil, err
	}
	return &riverJobs{layout: layout, pace: pace, pool: pool, inserter: inserter}, nil
}

// send uses COPY for more than one job, which is River's cheapest insert.
func (r *riverJobs) send(ctx context.Context, _ int, batch []message) error {
	jobs := make([]riverqueue.InsertManyParams, len(batch))
	for i, m := range batch {
		options := &riverqueue.InsertOpts{Queue: r.layout.queueName(m.key)}
		if r.layout.delay > 0 {
			options.ScheduledAt = time.Now().Add(r.layout.delay)
		}
		jobs[i] = riverqueue.InsertManyParams{Args: job{string(m.payload)}, InsertOpts: options}
	}

	if len(jobs) == 1 {
		_, err := r.inserter.Insert(ctx, jobs[0].Args, jobs[0].InsertOpts)
		return err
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
	clients, ctx := errgroup.WithContext(ctx)
	for i := range r.layout.workers {
		clients.Go(func() error { return r.runClient(ctx, r.layout.share(handlers, i), handle) })
	}
	return clients.Wait()
}

// runClient runs one worker on every queue.
func (r *riverJobs) runClient(ctx context.Context, handlers int, handle func(context.Context, job) error) error {
	queues := map[string]riverqueue.QueueConfig{}
	for queue := range r.layout.queues {
		queues[r.layout.queueName(queue)] = riverqueue.QueueConfig{MaxWorkers: handlers}
	}

	workers := riverqueue.NewWorkers()
	riverqueue.AddWorker(workers, &riverJobWorker{handle: handle})

	client, err := riverqueue.NewClient(riverpgxv5.New(r.pool), &riverqueue.Config{
		Queues:            queues,
		Workers:           workers,
		FetchCooldown:     r.pace.cooldown,
		FetchPollInterval: r.pace.poll,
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
