package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// quietLoad is what the snapshot scenarios measure.
var quietLoad = ordinaryScenario{queues: 10, workers: 1, handler: 10 * time.Millisecond, rate: 50}

// snapshotDelays has the delay of the jobs in each scenario.
var snapshotDelays = map[string]time.Duration{"immediate": 0, "delayed": time.Second}

// snapshotOptions are the flags of the quiet load under a held snapshot.
type snapshotOptions struct {
	scenarios string
	// jobs is how many pass under the snapshot before the second measurement, and rate how many per second.
	jobs, rate int
}

func (o *snapshotOptions) register(flags *flag.FlagSet) {
	flags.StringVar(&o.scenarios, "snapshot", "",
		"run quiet queues on waggle and river, without and with a held snapshot; use all, immediate or delayed")
	flags.IntVar(&o.jobs, "held-jobs", 30_000, "with -snapshot: jobs that pass under it before the measurement")
	flags.IntVar(&o.rate, "held-rate", 1500, "with -snapshot: how many of those are sent per second")
}

// snapshotResult compares one system with itself.
type snapshotResult struct {
	Scenario string       `json:"scenario"`
	System   string       `json:"system"`
	Before   quietFigures `json:"before"`
	Held     quietFigures `json:"held"`
}

// quietFigures is one measurement. Latencies count from the time at which a job is due.
type quietFigures struct {
	Pages  float64 `json:"pagesPerJob"`
	Median float64 `json:"medianMillis"`
	P99    float64 `json:"p99Millis"`
}

// runSnapshot measures each selected scenario once, and prints the results.
func runSnapshot(ctx context.Context, o options) error {
	results, err := selectSnapshotCases(o)
	if err != nil {
		return err
	}

	server, err := startPostgres(ctx, "shared_preload_libraries=pg_stat_statements")
	if err != nil {
		return err
	}
	defer server.stop()

	for _, r := range results {
		if err := r.measure(ctx, o, server); err != nil {
			return fmt.Errorf("%s on %s: %w", r.Scenario, r.System, err)
		}
		fmt.Fprintln(os.Stderr, r.row())
	}

	if o.json {
		return printJSON(results)
	}
	fmt.Println("| scenario | system | pages per job | held | ratio | median ms | held | ratio " +
		"| p99 ms | held | ratio |")
	fmt.Println(strings.Repeat("|---", 11) + "|")
	for _, r := range results {
		fmt.Println(r.row())
	}
	return nil
}

func selectSnapshotCases(o options) ([]*snapshotResult, error) {
	if o.snapshot.rate < 1 || o.snapshot.jobs < 1 || o.ordinary.duration < 100*time.Millisecond {
		return nil, errors.New("-held-jobs and -held-rate must be at least 1, and -duration at least 100ms")
	}

	scenarios := strings.Split(o.snapshot.scenarios, ",")
	if o.snapshot.scenarios == "all" {
		scenarios = []string{"immediate", "delayed"}
	}
	known := []string{jobsOnWaggle, jobsOnRiver}
	systems := known
	if o.only != "" {
		systems = strings.Split(o.only, ",")
	}

	var cases []*snapshotResult
	for _, scenario := range scenarios {
		if _, found := snapshotDelays[scenario]; !found {
			return nil, fmt.Errorf("unknown scenario %q; use all, immediate or delayed", scenario)
		}
		for _, system := range systems {
			if !slices.Contains(known, system) {
				return nil, fmt.Errorf("unknown system %q; snapshot scenarios run on %v", system, known)
			}
			cases = append(cases, &snapshotResult{Scenario: scenario, System: system})
		}
	}
	return cases, nil
}

// row formats the result as a row of a Markdown table.
func (r *snapshotResult) row() string {
	compare := func(before, held float64) string { return fmt.Sprintf("%.1f | %.1f | %.2f", before, held, held/before) }
	return fmt.Sprintf("| %s | %s | %s | %s | %s |", r.Scenario, r.System, compare(r.Before.Pages, r.Held.Pages),
		compare(r.Before.Median, r.Held.Median), compare(r.Before.P99, r.Held.P99))
}

func (r *snapshotResult) measure(ctx context.Context, o options, server *postgres) error {
	pool, err := server.database(ctx, jobDatabase)
	if err != nil {
		return err
	}
	defer server.drop(jobDatabase)
	defer pool.Close()

	queue, err := r.start(ctx, o.waggle, server, pool)
	if err != nil {
		return fmt.Errorf("start: %w", err)
	}
	defer queue.stop()

	run := snapshotRun{pool: pool, delay: snapshotDelays[r.Scenario], duration: o.ordinary.duration}
	run.jobs = jobRun{postgres: server, queue: queue}
	if _, err := pool.Exec(ctx, "create extension pg_stat_statements"); err != nil {
		return err
	}

	return run.whileWorking(ctx, func(ctx context.Context) (err error) {
		r.Before, err = run.measureAfter(ctx, min(warmUpJobs, o.snapshot.jobs), o.snapshot.rate)
		if err != nil {
			return err
		}

		// The commit fails if the session, and with it the snapshot, has ended early.
		return pgx.BeginTxFunc(ctx, pool, pgx.TxOptions{IsoLevel: pgx.RepeatableRead}, func(tx pgx.Tx) error {
			if _, err := tx.Exec(ctx, "select count(*) from pg_class"); err != nil {
				return fmt.Errorf("take a snapshot: %w", err)
			}
			r.Held, err = run.measureAfter(ctx, o.snapshot.jobs, o.snapshot.rate)
			return err
		})
	})
}

func (r *snapshotResult) start(
	ctx context.Context, program string, server *postgres, pool *pgxpool.Pool,
) (jobQueue, error) {
	layout := jobLayout{queues: quietLoad.queues, workers: quietLoad.workers, delay: snapshotDelays[r.Scenario]}
	if r.System == jobsOnRiver {
		return startRiverJobs(ctx, pool, layout, riverPace{cooldown: ordinaryRiverCooldown})
	}

	setup := waggleSetup{jobLayout: layout, brokers: 1, clients: 1, keyed: true}
	return startWaggleJobs(ctx, program, server.url(jobDatabase), setup)
}
