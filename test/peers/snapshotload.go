package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"golang.org/x/sync/errgroup"
)

const (
	// snapshotHandlers is the number on each queue.
	snapshotHandlers = 50
	// quietSettling is how long the quiet load runs before it is measured.
	quietSettling = 2 * time.Second
)

// snapshotRun sends phases of jobs to workers that run throughout.
type snapshotRun struct {
	jobs            jobRun
	pool            *pgxpool.Pool
	delay, duration time.Duration
	// phase handles the jobs that are being sent.
	phase atomic.Pointer[timedHandler]
}

// whileWorking runs the phases, and then checks that the database shows every job as completed.
func (r *snapshotRun) whileWorking(ctx context.Context, phases func(context.Context) error) error {
	working, stopWorking := context.WithCancel(ctx)
	defer stopWorking()

	handle := func(ctx context.Context, j job) error { return r.phase.Load().handle(ctx, j) }
	tasks, working := errgroup.WithContext(working)
	tasks.Go(func() error { return r.jobs.queue.work(working, snapshotHandlers, handle) })
	tasks.Go(func() error {
		defer stopWorking()
		return phases(working)
	})
	if err := tasks.Wait(); err != nil {
		return err
	}
	return r.jobs.checkCompleted(ctx)
}

// measureAfter passes that many jobs quickly, updates the statistics as autovacuum would, and measures the quiet load.
func (r *snapshotRun) measureAfter(ctx context.Context, jobs, rate int) (quietFigures, error) {
	if _, err := r.flow(ctx, jobs, rate); err != nil {
		return quietFigures{}, err
	}
	if _, err := r.pool.Exec(ctx, "analyze"); err != nil {
		return quietFigures{}, err
	}
	if _, err := r.flow(ctx, quietJobs(min(r.duration, quietSettling)), quietLoad.rate); err != nil {
		return quietFigures{}, err
	}

	if _, err := r.pool.Exec(ctx, "select pg_stat_statements_reset()"); err != nil {
		return quietFigures{}, err
	}
	size := quietJobs(r.duration)
	latency, err := r.flow(ctx, size, quietLoad.rate)
	if err != nil {
		return quietFigures{}, err
	}

	var pages float64
	const query = "select sum(shared_blks_hit + shared_blks_read)::float8 from pg_stat_statements"
	if err := r.pool.QueryRow(ctx, query).Scan(&pages); err != nil {
		return quietFigures{}, fmt.Errorf("count pages: %w", err)
	}

	delay := float64(r.delay.Milliseconds())
	return quietFigures{Pages: pages / float64(size), Median: latency.p50 - delay, P99: latency.p99 - delay}, nil
}

func quietJobs(duration time.Duration) int { return int(duration.Seconds() * float64(quietLoad.rate)) }

// flow sends single jobs at a fixed rate, and returns when each has succeeded once.
func (r *snapshotRun) flow(ctx context.Context, size, rate int) (percentiles, error) {
	ledger := newJobLedger(jobHandler{duration: quietLoad.handler}, size, ordinaryKeys, false)
	timed := &timedHandler{ledger: ledger}
	r.phase.Store(timed)

	plan := schedule{start: time.Now(), interval: time.Second / time.Duration(rate), size: size, maxSends: 64}
	sender := ordinaryRun{jobs: r.jobs}
	if err := sender.send(ctx, plan); err != nil {
		return percentiles{}, err
	}
	r.jobs.sent += size

	awaitJobs(ctx, ledger)
	if err := ledger.verify(); err != nil {
		return percentiles{}, err
	}
	return percentilesOf(timed.latencies), nil
}
