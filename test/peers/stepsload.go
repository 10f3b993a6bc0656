package main

import (
	"context"
	"fmt"
	"os/exec"
	"strconv"
	"time"
)

// stepSettling lets workers that have just started find their queue.
const stepSettling = 1500 * time.Millisecond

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
	system  stepSystem
	options stepOptions

	backend *backend
	// clients run python/steps/main.py. Each line of theirs reports a process that is ready, or a job.
	clients *clientProcesses
	// submitted counts the jobs of all measurements so far.
	submitted int
}

// start prepares the system's database, and returns when all processes are ready.
func (r *stepRun) start(ctx context.Context, program string, server *postgres) (err error) {
	kind := onPostgres
	if r.system.name == jobsOnWaggle {
		kind = onBroker
	}
	r.backend, err = startBackend(ctx, kind, program, server)
	if err != nil {
		return err
	}

	if err := r.command("prepare").Run(); err != nil {
		return fmt.Errorf("prepare the database: %w", err)
	}

	var commands []*exec.Cmd
	for range r.options.workers {
		commands = append(commands, r.command("worker"))
	}
	r.clients, err = startClients(r.command("sender"), commands...)
	if err != nil {
		return err
	}
	if err := r.clients.skipLines(ctx, r.options.workers+1); err != nil {
		return err
	}

	time.Sleep(stepSettling)
	return nil
}

func (r *stepRun) command(role string) *exec.Cmd {
	handlers := strconv.Itoa(r.options.handlers)
	return clientCommand("python/steps", pythonProgram, "main.py", r.system.name, role, r.backend.url, handlers)
}

func (r *stepRun) stop() {
	r.clients.stop()
	r.backend.stop()
}

// measure submits jobs to the running workers. It fails unless each is completed with all its steps stored.
func (r *stepRun) measure(ctx context.Context) (stepSample, error) {
	before := r.backend.cpuTimes(r.clients)
	start := time.Now()

	r.submitted += r.options.size
	if err := r.clients.write(r.options.size); err != nil {
		return stepSample{}, err
	}
	if err := r.clients.skipLines(ctx, r.options.size); err != nil {
		return stepSample{}, err
	}
	if err := awaitCount(ctx, "completed jobs", r.submitted, r.completed); err != nil {
		return stepSample{}, err
	}

	sample := stepSample{jobs: r.options.size, elapsed: time.Since(start)}
	sample.cpu = r.backend.cpuTimes(r.clients).minus(before)

	steps, err := r.backend.count(ctx, r.system.steps)
	if err != nil {
		return stepSample{}, fmt.Errorf("count steps: %w", err)
	}
	if steps != stepsPerJob*r.submitted {
		return stepSample{}, fmt.Errorf("%d jobs have stored %d steps", r.submitted, steps)
	}
	return sample, nil
}

func (r *stepRun) completed(ctx context.Context) (int, error) {
	return r.backend.count(ctx, r.system.completed)
}
