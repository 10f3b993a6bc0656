package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"
)

// minTaskJobs leaves each scenario some jobs to measure.
const minTaskJobs = 120

// taskOptions are the flags of the benchmark of tasks.
type taskOptions struct {
	scenarios string
	size      int
}

func (o *taskOptions) register(flags *flag.FlagSet) {
	flags.StringVar(&o.scenarios, "tasks", "",
		"run empty tasks in Python and TypeScript on waggle-py, celery, waggle-py0, pgqueuer, waggle-ts, bullmq and "+
			"graphile; use all, or a list of submit, concurrent, latency, backlog and warm")
	flags.IntVar(&o.size, "task-jobs", 3000, "with -tasks: size of the backlog; the other scenarios grow with it")
}

// taskCase has the samples of one system, one per round.
type taskCase struct {
	system    taskSystem
	scenarios []taskScenario
	samples   []taskSample
}

// runTasks measures the selected systems and prints the results.
func runTasks(ctx context.Context, o options) error {
	cases, err := selectTaskCases(o)
	if err != nil {
		return err
	}
	cases = availableTaskCases(cases)
	if len(cases) == 0 {
		return errors.New("no selected system can run on this machine")
	}
	if err := measureTaskCases(ctx, o, cases); err != nil {
		return err
	}

	results := summarizeTasks(cases)
	if o.json {
		return printJSON(results)
	}
	_, err = fmt.Print(taskTables(results))
	return err
}

func selectTaskCases(o options) ([]*taskCase, error) {
	if o.rounds < 1 || o.tasks.size < minTaskJobs {
		return nil, fmt.Errorf("-rounds must be at least 1, and -task-jobs at least %d", minTaskJobs)
	}

	scenarios, err := selectByName("scenario", o.tasks.scenarios, taskScenarios,
		func(s taskScenario) string { return s.name })
	if err != nil {
		return nil, err
	}
	systems, err := selectByName("system", o.only, taskSystems, func(s taskSystem) string { return s.name })
	if err != nil {
		return nil, err
	}

	var cases []*taskCase
	for _, system := range systems {
		cases = append(cases, &taskCase{system: system, scenarios: scenarios})
	}
	return cases, nil
}

// availableTaskCases leaves out the systems on Redis if it is not installed, and says so.
func availableTaskCases(cases []*taskCase) []*taskCase {
	_, err := find(redisProgram)

	var available []*taskCase
	for _, c := range cases {
		if err != nil && c.system.backend == onRedis {
			fmt.Fprintf(os.Stderr, "LEFT OUT: %s: %v\n", c.system.name, err)
			continue
		}
		available = append(available, c)
	}
	return available
}

// measureTaskCases lets the systems take turns.
func measureTaskCases(ctx context.Context, o options, cases []*taskCase) error {
	if err := installTaskLanguages(ctx, cases); err != nil {
		return err
	}

	server, err := startPostgres(ctx)
	if err != nil {
		return err
	}
	defer server.stop()

	for round, c := range turns(o.rounds, cases) {
		start := time.Now()
		sample, err := c.measure(ctx, o, server)
		if err != nil {
			return fmt.Errorf("%s: %w", c.system.name, err)
		}

		c.samples = append(c.samples, sample)
		fmt.Fprintf(os.Stderr, "round %d, %-10s %3.0f s: %v\n",
			round+1, c.system.name, time.Since(start).Seconds(), sample)
	}
	return nil
}

func installTaskLanguages(ctx context.Context, cases []*taskCase) error {
	for _, language := range []*taskLanguage{pythonTasks, nodeTasks} {
		if !slices.ContainsFunc(cases, func(c *taskCase) bool { return c.system.language == language }) {
			continue
		}
		if err := language.install(ctx); err != nil {
			return err
		}
	}
	return nil
}

// measure runs the scenarios one after the other, with one backend and one sender.
func (c *taskCase) measure(ctx context.Context, o options, server *postgres) (taskSample, error) {
	run := &taskRun{system: c.system, size: o.tasks.size, sample: taskSample{}}
	defer run.stop()
	if err := run.start(ctx, o.waggle, server); err != nil {
		return nil, fmt.Errorf("start: %w", err)
	}

	for _, scenario := range c.scenarios {
		if err := scenario.measure(run, ctx); err != nil {
			return nil, fmt.Errorf("%s: %w", scenario.name, err)
		}
	}
	if err := run.drain(ctx); err != nil {
		return nil, fmt.Errorf("run the remaining jobs: %w", err)
	}
	return run.sample, nil
}
