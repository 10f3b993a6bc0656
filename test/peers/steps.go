package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
)

// stepsPerJob is the number of steps in the handlers of python/steps/on_*.py.
const stepsPerJob = 3

// stepOptions are the flags of the benchmark of steps.
type stepOptions struct {
	enabled  bool
	size     int
	workers  int
	handlers int
}

func (o *stepOptions) register(flags *flag.FlagSet) {
	flags.BoolVar(&o.enabled, "steps", false, "run jobs of three empty steps on waggle, dbos and absurd, in Python")
	flags.IntVar(&o.size, "step-jobs", 1000, "with -steps: number of jobs in each measurement")
	flags.IntVar(&o.workers, "step-workers", 2, "with -steps: number of worker processes")
	flags.IntVar(&o.handlers, "step-handlers", 16, "with -steps: number of concurrent handlers in each process")
}

// stepSystem is a system that stores steps. Its sender and its worker are in python/steps/on_NAME.py.
type stepSystem struct {
	name string
	// completed and steps are queries that count the completed jobs and the stored steps.
	completed, steps string
}

var stepSystems = []stepSystem{
	{
		name:      jobsOnWaggle,
		completed: waggleCompleted,
		steps:     `select count(*) from waggle.job_step`,
	},
	{
		name:      "dbos",
		completed: `select count(*) from dbos.workflow_status where status = 'SUCCESS'`,
		steps:     `select count(*) from dbos.operation_outputs`,
	},
	{
		name:      "absurd",
		completed: `select count(*) from absurd.t_bench where state = 'completed'`,
		steps:     `select count(*) from absurd.c_bench`,
	},
}

// stepCase has the samples of one system, one per round. Cold ones are of the first jobs in a new database and new
// processes, and warm ones of the jobs after those.
type stepCase struct {
	system     stepSystem
	cold, warm []stepSample
}

// runSteps measures the selected systems and prints the results.
func runSteps(ctx context.Context, o options) error {
	cases, err := selectStepCases(o)
	if err != nil {
		return err
	}
	if err := measureStepCases(ctx, o, cases); err != nil {
		return err
	}

	results := summarizeSteps(cases)
	if o.json {
		return printJSON(results)
	}
	_, err = fmt.Print(stepTable(results))
	return err
}

func selectStepCases(o options) ([]*stepCase, error) {
	if min(o.rounds, o.steps.size, o.steps.workers, o.steps.handlers) < 1 {
		return nil, errors.New("-rounds, -step-jobs, -step-workers and -step-handlers must be at least 1")
	}

	systems, err := selectByName("system", o.only, stepSystems, func(s stepSystem) string { return s.name })
	if err != nil {
		return nil, err
	}

	var cases []*stepCase
	for _, system := range systems {
		cases = append(cases, &stepCase{system: system})
	}
	return cases, nil
}

// measureStepCases lets the systems take turns on one PostgreSQL server.
func measureStepCases(ctx context.Context, o options, cases []*stepCase) error {
	if err := installPythonPackages(ctx); err != nil {
		return err
	}

	server, err := startPostgres(ctx)
	if err != nil {
		return err
	}
	defer server.stop()

	for round, c := range turns(o.rounds, cases) {
		if err := c.measure(ctx, o, server); err != nil {
			return fmt.Errorf("%s: %w", c.system.name, err)
		}
		fmt.Fprintf(os.Stderr, "round %d, %-6s cold %v; warm %v\n",
			round+1, c.system.name, c.cold[round], c.warm[round])
	}
	return nil
}

// measure adds a cold and a warm sample.
func (c *stepCase) measure(ctx context.Context, o options, server *postgres) error {
	run := &stepRun{system: c.system, options: o.steps}
	defer run.stop()
	if err := run.start(ctx, o.waggle, server); err != nil {
		return fmt.Errorf("start: %w", err)
	}

	cold, err := run.measure(ctx)
	if err != nil {
		return fmt.Errorf("cold: %w", err)
	}
	warm, err := run.measure(ctx)
	if err != nil {
		return fmt.Errorf("warm: %w", err)
	}

	c.cold = append(c.cold, cold)
	c.warm = append(c.warm, warm)
	return nil
}
