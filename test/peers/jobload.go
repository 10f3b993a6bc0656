package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"golang.org/x/sync/errgroup"
)

const (
	// warmUpJobs open connections and prepare statements before the measurement.
	warmUpJobs = 2000
	// stallTimeout ends a run in which no job succeeds any more.
	stallTimeout = time.Minute
)

// jobRun is one measurement of a scenario, on a queue that has just been started.
type jobRun struct {
	options  jobOptions
	scenario jobScenario
	postgres *postgres
	queue    jobQueue
	// profilePrefix starts the paths of the CPU profiles. It is empty if none are wanted.
	profilePrefix string
	// sent counts the jobs of all backlogs so far.
	sent int
}

// jobSample is the outcome of one backlog.
type jobSample struct {
	jobs int
	rate float64
	// elapsed is the time from starting the workers until the last job succeeded.
	elapsed time.Duration
	// sending and working are the CPU time of the two phases.
	sending, working cpuTimes
}

func (s jobSample) total() cpuTimes { return s.sending.plus(s.working) }

// perJob converts CPU time to microseconds per job.
func (s jobSample) perJob(spent time.Duration) float64 {
	return float64(spent.Microseconds()) / float64(s.jobs)
}

func (s jobSample) String() string {
	return fmt.Sprintf("%7.0f jobs/s, %6.1f us CPU per job, all %d done in %.2f s",
		s.rate, s.perJob(s.total().sum()), s.jobs, s.elapsed.Seconds())
}

// measure warms the queue up, measures one backlog, and checks that the database shows every job as completed.
func (r *jobRun) measure(ctx context.Context) (jobSample, error) {
	conn, err := pgx.Connect(ctx, r.postgres.url(jobDatabase))
	if err != nil {
		return jobSample{}, err
	}
	defer func() { _ = conn.Close(ctx) }()

	if _, err := r.runBacklog(ctx, jobHandler{}, min(warmUpJobs, r.options.size)); err != nil {
		return jobSample{}, fmt.Errorf("warm up: %w", err)
	}

	if r.scenario.variant == variantSnapshot {
		if err := r.flowUnderSnapshot(ctx, conn); err != nil {
			return jobSample{}, err
		}
	}

	sample, err := r.runMeasuredBacklog(ctx)
	if err != nil {
		return jobSample{}, err
	}

	if r.scenario.variant == variantSnapshot {
		// This fails if the session, and with it the snapshot, ended early.
		if _, err := conn.Exec(ctx, "commit"); err != nil {
			return jobSample{}, fmt.Errorf("release the snapshot: %w", err)
		}
	}

	return sample, r.checkCompleted(ctx)
}

// checkCompleted returns an error unless the database shows every job that was sent as completed.
func (r *jobRun) checkCompleted(ctx context.Context) error {
	conn, err := pgx.Connect(ctx, r.postgres.url(jobDatabase))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()

	completed, err := r.queue.completed(ctx, conn)
	if err != nil {
		return fmt.Errorf("count completed jobs: %w", err)
	}
	if completed != r.sent {
		return fmt.Errorf("the database shows %d of %d jobs as completed", completed, r.sent)
	}
	return nil
}

// flowUnderSnapshot takes a snapshot on conn, and runs backlogs until it is old enough. The snapshot stays held.
func (r *jobRun) flowUnderSnapshot(ctx context.Context, conn *pgx.Conn) error {
	if _, err := conn.Exec(ctx, "begin isolation level repeatable read; select count(*) from pg_class"); err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}

	start := time.Now()
	for time.Since(start) < r.options.hold {
		sample, err := r.runBacklog(ctx, r.scenario.handler, r.options.size)
		if err != nil {
			return fmt.Errorf("under the snapshot: %w", err)
		}
		fmt.Fprintf(os.Stderr, "  snapshot held for %3.0f s: %v\n", time.Since(start).Seconds(), sample)
	}
	return nil
}

func (r *jobRun) runMeasuredBacklog(ctx context.Context) (jobSample, error) {
	size := r.options.size
	if r.scenario.variant == variantBacklog {
		size *= backlogFactor
	}
	if r.profilePrefix == "" {
		return r.runBacklog(ctx, r.scenario.handler, size)
	}

	stopProfiles, err := startProfiles(ctx, r.profilePrefix, r.queue.brokers())
	if err != nil {
		return jobSample{}, err
	}
	sample, err := r.runBacklog(ctx, r.scenario.handler, size)
	return sample, errors.Join(err, stopProfiles())
}

// runBacklog sends all jobs, and then runs workers until every job has succeeded and its completion is stored.
func (r *jobRun) runBacklog(ctx context.Context, handler jobHandler, size int) (jobSample, error) {
	sample := jobSample{jobs: size}
	ledger := newJobLedger(handler, size, r.options.keys, r.scenario.variant.keyed())
	messages := ledger.messages()

	before := r.cpu()
	if err := r.send(ctx, messages); err != nil {
		return sample, fmt.Errorf("send: %w", err)
	}
	sample.sending = r.cpu().minus(before)
	r.sent += size

	if err := r.queue.prepare(ctx); err != nil {
		return sample, fmt.Errorf("prepare the backlog: %w", err)
	}

	working, stopWorking := context.WithCancel(ctx)
	defer stopWorking()
	workers, working := errgroup.WithContext(working)

	before = r.cpu()
	start := time.Now()
	workers.Go(func() error { return r.queue.work(working, r.options.handlers, ledger.handle) })
	awaitJobs(working, ledger)
	sample.elapsed = time.Since(start)

	stopWorking()
	if err := workers.Wait(); err != nil {
		return sample, fmt.Errorf("work: %w", err)
	}
	sample.working = r.cpu().minus(before)

	if err := ctx.Err(); err != nil {
		return sample, err
	}
	if err := ledger.verify(); err != nil {
		return sample, err
	}
	sample.rate = ledger.rate(start)
	return sample, nil
}

func (r *jobRun) send(ctx context.Context, byProducer [][]message) error {
	producers, ctx := errgroup.WithContext(ctx)
	for producer, messages := range byProducer {
		producers.Go(func() error {
			for batch := range slices.Chunk(messages, jobBatch) {
				if err := r.queue.send(ctx, producer, batch); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return producers.Wait()
}

// awaitJobs returns when all jobs have succeeded, none has for stallTimeout, or the context ends.
func awaitJobs(ctx context.Context, ledger *jobLedger) {
	for {
		before := ledger.progress()
		select {
		case <-ledger.finished:
			return
		case <-ctx.Done():
			return
		case <-time.After(stallTimeout):
		}

		if ledger.progress() == before {
			return
		}
	}
}

// cpuTimes is CPU time by kind of process. The client is this process, which runs the producers and workers.
type cpuTimes struct{ client, brokers, postgres time.Duration }

func (r *jobRun) cpu() cpuTimes {
	var pids []int
	for _, broker := range r.queue.brokers() {
		pids = append(pids, broker.command.Process.Pid)
	}
	return cpuTimes{client: ownTime(), brokers: processesTime(pids), postgres: processesTime([]int{r.postgres.pid})}
}

func (c cpuTimes) plus(other cpuTimes) cpuTimes {
	return cpuTimes{c.client + other.client, c.brokers + other.brokers, c.postgres + other.postgres}
}

func (c cpuTimes) minus(other cpuTimes) cpuTimes {
	return cpuTimes{c.client - other.client, c.brokers - other.brokers, c.postgres - other.postgres}
}

func (c cpuTimes) sum() time.Duration { return c.client + c.brokers + c.postgres }
