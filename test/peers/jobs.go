package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
)

const (
	jobsOnWaggle = "waggle"
	jobsOnRiver  = "river"
	// jobDatabase is created for each measurement, and dropped after it.
	jobDatabase = "jobs"
)

// jobLayout says how jobs and handlers are divided.
type jobLayout struct {
	// queues is their number. A job's key decides its queue.
	queues int
	// workers is the number on each queue.
	workers int
	// delay is the time from the send of a job until it is due.
	delay time.Duration
}

func (l jobLayout) queueName(key int) string { return fmt.Sprintf("jobs-%d", key%l.queues) }

// share returns a worker's part of a queue's handlers. The parts add up to all of them.
func (l jobLayout) share(handlers, worker int) int { return (handlers + worker) / l.workers }

// jobOptions are the flags of the job scenarios.
type jobOptions struct {
	scenarios  string
	size       int
	handlers   int
	keys       int
	partitions int
	hold       time.Duration
	profiles   string
}

func (o *jobOptions) register(flags *flag.FlagSet) {
	flags.StringVar(&o.scenarios, "jobs", "",
		"run job scenarios on waggle and river instead of the message workloads; "+jobScenarioSyntax())
	flags.IntVar(&o.size, "size", 20_000, "with -jobs: number of jobs")
	flags.IntVar(&o.handlers, "handlers", 500, "with -jobs: number of concurrent handlers")
	flags.IntVar(&o.keys, "keys", 10_000, "with -jobs: number of keys in the keys variant")
	flags.IntVar(&o.partitions, "customers", 0, "with -jobs: number of named partitions on waggle; 0 lets it choose")
	flags.DurationVar(&o.hold, "hold", time.Minute, "with -jobs: age of the snapshot when its variant is measured")
	flags.StringVar(&o.profiles, "profile", "", "with -jobs or -ordinary: directory for CPU profiles")
}

// jobQueue is a running system with the queues of a jobLayout in jobDatabase.
type jobQueue interface {
	// send stores a batch durably. Producers are numbered from 0, and call it concurrently.
	send(ctx context.Context, producer int, batch []message) error
	// prepare runs between sending and working, and is not measured.
	prepare(ctx context.Context) error
	// work runs that many handlers on each queue until the context ends, and returns when their results are stored.
	// It retries without delay.
	work(ctx context.Context, handlers int, handle func(context.Context, job) error) error
	// completed counts the jobs that the database shows as completed.
	completed(ctx context.Context, conn *pgx.Conn) (int, error)
	// brokers are the system's processes besides PostgreSQL and this one.
	brokers() []*brokerProcess
	stop()
}

// jobCase is a scenario on one system.
type jobCase struct {
	scenario jobScenario
	system   string
	// samples has one entry per round.
	samples []jobSample
}

// runJobs measures the selected job scenarios and prints the results.
func runJobs(ctx context.Context, o options) error {
	cases, err := selectJobCases(o)
	if err != nil {
		return err
	}
	if err := measureJobCases(ctx, o, cases); err != nil {
		return err
	}

	results := summarizeJobs(cases, o.jobs.handlers)
	if o.json {
		return printJSON(results)
	}
	_, err = fmt.Print(jobTable(results))
	return err
}

func selectJobCases(o options) ([]*jobCase, error) {
	if min(o.rounds, o.jobs.size, o.jobs.keys) < 1 || o.jobs.handlers < clusterBrokers {
		return nil, fmt.Errorf("-rounds, -size and -keys must be at least 1, and -handlers at least %d", clusterBrokers)
	}

	scenarios, err := parseJobScenarios(o.jobs.scenarios)
	if err != nil {
		return nil, err
	}

	systems := []string{jobsOnWaggle, jobsOnRiver}
	selected := systems
	if o.only != "" {
		selected = strings.Split(o.only, ",")
	}
	for _, name := range selected {
		if !slices.Contains(systems, name) {
			return nil, fmt.Errorf("unknown system %q; job scenarios run on %v", name, systems)
		}
	}

	var cases []*jobCase
	for _, scenario := range scenarios {
		if slices.Contains(selected, jobsOnWaggle) {
			cases = append(cases, &jobCase{scenario: scenario, system: jobsOnWaggle})
		}
		if slices.Contains(selected, jobsOnRiver) && slices.Contains(riverVariants, scenario.variant) {
			cases = append(cases, &jobCase{scenario: scenario, system: jobsOnRiver})
		}
	}
	if len(cases) == 0 {
		return nil, errors.New("river has no keys or brokers; select another scenario, or the system waggle")
	}
	return cases, nil
}

// measureJobCases runs all cases in each round, on one PostgreSQL server.
func measureJobCases(ctx context.Context, o options, cases []*jobCase) error {
	server, err := startPostgres(ctx)
	if err != nil {
		return err
	}
	defer server.stop()

	for round := 1; round <= o.rounds; round++ {
		for _, c := range cases {
			sample, err := c.measure(ctx, o, server, round)
			if err != nil {
				return fmt.Errorf("%s on %s: %w", c.scenario.name, c.system, err)
			}
			fmt.Fprintf(os.Stderr, "round %d, %-16s %-6s %v\n", round, c.scenario.name, c.system, sample)
			c.samples = append(c.samples, sample)
		}
	}
	return nil
}

func (c *jobCase) measure(ctx context.Context, o options, server *postgres, round int) (jobSample, error) {
	pool, err := server.database(ctx, jobDatabase)
	if err != nil {
		return jobSample{}, err
	}
	defer server.drop(jobDatabase)
	defer pool.Close()

	run := jobRun{options: o.jobs, scenario: c.scenario, postgres: server}
	if o.jobs.profiles != "" {
		run.profilePrefix = filepath.Join(o.jobs.profiles, fmt.Sprintf("%s-%s-%d", c.scenario.name, c.system, round))
	}

	if c.system == jobsOnRiver {
		run.queue, err = startRiverJobs(ctx, pool, jobLayout{queues: 1, workers: 1}, backlogPace)
	} else {
		setup := setupOf(c.scenario.variant)
		setup.partitions = o.jobs.partitions
		run.queue, err = startWaggleJobs(ctx, o.waggle, server.url(jobDatabase), setup)
	}
	if err != nil {
		return jobSample{}, fmt.Errorf("start: %w", err)
	}
	defer run.queue.stop()

	return run.measure(ctx)
}
