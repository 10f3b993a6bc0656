package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// stepSettling lets workers that have just started find their queue.
	stepSettling = 1500 * time.Millisecond
	// completionPoll is the interval of the queries that wait for the last completions.
	completionPoll = 5 * time.Millisecond
)

// stepSample is the outcome of one measurement.
type stepSample struct {
	jobs int
	// elapsed is the time from the first submit until the database shows every job as completed.
	elapsed time.Duration
	cpu     cpuTimes
}

func (s stepSample) rate() float64 { return float64(s.jobs) / s.elapsed.Seconds() }

// perJob converts CPU time to milliseconds per job.
func (s stepSample) perJob(spent time.Duration) float64 {
	return 1000 * spent.Seconds() / float64(s.jobs)
}

func (s stepSample) String() string {
	return fmt.Sprintf("%5.0f jobs/s, %5.2f ms CPU per job", s.rate(), s.perJob(s.cpu.sum()))
}

// stepRun is one system in a new database, with a sender and workers.
type stepRun struct {
	system   stepSystem
	options  stepOptions
	postgres *postgres
	pool     *pgxpool.Pool

	brokers []*brokerProcess
	clients *pythonClients
	// submitted counts the jobs of all measurements so far.
	submitted int
}

func (r *stepRun) start(ctx context.Context, program string) (err error) {
	// SQLAlchemy does not know the scheme postgres.
	url := strings.Replace(r.postgres.url(jobDatabase), "postgres:", "postgresql:", 1)
	if r.system.name == jobsOnWaggle {
		r.brokers, err = startBrokers(ctx, program, url, 1)
		if err != nil {
			return err
		}
		url = "http://" + r.brokers[0].address
	}

	r.clients, err = startPythonClients(ctx, r.system.name, url, r.options)
	if err != nil {
		return err
	}
	time.Sleep(stepSettling)
	return nil
}

func (r *stepRun) stop() {
	if r.clients != nil {
		r.clients.stop()
	}
	stopBrokers(r.brokers)
}

// measure submits jobs to the running workers. It fails unless each is completed with all its steps stored.
func (r *stepRun) measure(ctx context.Context) (stepSample, error) {
	before := r.cpuTimes()
	start := time.Now()

	r.submitted += r.options.size
	if err := r.clients.run(ctx, r.options.size); err != nil {
		return stepSample{}, err
	}
	if err := r.awaitCompletions(ctx); err != nil {
		return stepSample{}, err
	}

	sample := stepSample{jobs: r.options.size, elapsed: time.Since(start)}
	sample.cpu = r.cpuTimes().minus(before)

	var steps int
	if err := r.pool.QueryRow(ctx, r.system.steps).Scan(&steps); err != nil {
		return stepSample{}, fmt.Errorf("count steps: %w", err)
	}
	if steps != stepsPerJob*r.submitted {
		return stepSample{}, fmt.Errorf("%d jobs have stored %d steps", r.submitted, steps)
	}
	return sample, nil
}

// awaitCompletions runs only once all handlers have returned, so that its queries take no time from them.
func (r *stepRun) awaitCompletions(ctx context.Context) error {
	deadline := time.Now().Add(stallTimeout)
	for {
		var completed int
		if err := r.pool.QueryRow(ctx, r.system.completed).Scan(&completed); err != nil {
			return fmt.Errorf("count completed jobs: %w", err)
		}
		if completed == r.submitted {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the database shows %d of %d jobs as completed", completed, r.submitted)
		}
		time.Sleep(completionPoll)
	}
}

func (r *stepRun) cpuTimes() cpuTimes {
	var brokers []int
	for _, broker := range r.brokers {
		brokers = append(brokers, broker.command.Process.Pid)
	}

	return cpuTimes{
		client:   processesTime(r.clients.pids()),
		brokers:  processesTime(brokers),
		postgres: processesTime([]int{r.postgres.pid}),
	}
}
