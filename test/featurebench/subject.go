package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/task"
)

// namespace holds the keys of every program.
const namespace = "bench"

// named is the argument of the tasks.
type named struct {
	Name string `json:"name"`
}

// subject is one interface, and so one column. Its paths are relative to the repository.
type subject struct {
	name string
	app  string
	// program is the command that makes the calls, and work the worker's. The command line has no worker.
	program, work []string
	environ       []string

	// client, echo and wait prepare and verify the measurements.
	client     *client.Client
	echo, wait *task.Task[named, string]

	worker *exec.Cmd
}

// newSubjects returns the columns, for the broker of deploy/test/with-brokers.sh.
func newSubjects() ([]*subject, error) {
	url := os.Getenv("WAGGLE_TEST_BROKERS")
	if url == "" {
		return nil, errors.New("there is no broker; run: make bench-clients")
	}
	c, err := client.New(client.Config{URLs: []string{url}})
	if err != nil {
		return nil, err
	}

	const (
		goProgram  = "bin/featurebench-program"
		python     = "bin/clients/current/bin/python"
		typescript = "test/featurebench/program/dist/program.mjs"
	)
	subjects := []*subject{
		{name: "Go", app: "go", program: []string{goProgram}, work: []string{goProgram, "work"}},
		{
			name: "Python", app: "python",
			program: []string{python, "-m", "program"}, work: []string{python, "-m", "waggle.tasks", "program:app"},
		},
		{
			name: "TypeScript", app: "typescript",
			program: []string{"node", typescript}, work: []string{"node", typescript, "work"},
		},
		{name: "CLI", app: "go", program: []string{os.Getenv("WAGGLE_TEST_PROGRAM")}},
	}

	for _, s := range subjects {
		app := task.NewApp(s.app, task.Config{Client: c})
		s.client = c
		s.echo = task.Remote[named, string](app, "echo")
		s.wait = task.Remote[named, string](app, "wait")
		s.environ = append(os.Environ(),
			"WAGGLE_URL="+url,
			"DATABASE_URL="+os.Getenv("WAGGLE_TEST_BROKER_DATABASE"),
			"PYTHONPATH=clients/python/src:test/featurebench/program",
			"PYTHONDONTWRITEBYTECODE=", // an installed package has its bytecode
			"NODE_PATH=clients/typescript/node_modules",
		)
	}
	return subjects, nil
}

func (s *subject) command(ctx context.Context, line []string) *exec.Cmd {
	command := exec.CommandContext(ctx, line[0], line[1:]...)
	command.Env = s.environ
	return command
}

// output runs the subject's program, and returns what it prints.
func (s *subject) output(ctx context.Context, stdin string, arguments ...string) (string, error) {
	var stderr bytes.Buffer
	command := s.command(ctx, slices.Concat(s.program, arguments))
	command.Stdin = strings.NewReader(stdin)
	command.Stderr = &stderr

	printed, err := command.Output()
	if err != nil {
		return "", fmt.Errorf("run %s: %w\n%s", arguments[0], err, &stderr)
	}
	return strings.TrimSpace(string(printed)), nil
}

// start runs a process that makes no request.
func (s *subject) start(ctx context.Context) error {
	argument := startRow
	if s.work == nil {
		argument = "version"
	}
	_, err := s.output(ctx, "", argument)
	return err
}

// call lets a new process make one call for each input.
func (s *subject) call(ctx context.Context, name string, inputs []string) (cell, error) {
	printed, err := s.output(ctx, "", append([]string{name}, inputs...)...)
	if err != nil {
		return cell{}, err
	}

	var times []float64
	for line := range strings.FieldsSeq(printed) {
		milliseconds, err := strconv.ParseFloat(line, 64)
		if err != nil {
			return cell{}, err
		}
		times = append(times, milliseconds)
	}
	if len(times) != len(inputs) {
		return cell{}, fmt.Errorf("the program printed %d times for %d calls", len(times), len(inputs))
	}
	return cell{cold: times[:1], warm: times[1:]}, nil
}

// startWorker returns once a new worker has completed a job.
func (s *subject) startWorker(ctx context.Context) error {
	s.worker = s.command(ctx, s.work)
	s.worker.Stderr = os.Stderr
	if err := s.worker.Start(); err != nil {
		return err
	}
	return s.runJobs(ctx, 1)
}

func (s *subject) stopWorker() error {
	if s.worker.Process == nil {
		return nil
	}
	signalErr := s.worker.Process.Signal(syscall.SIGTERM)
	return errors.Join(signalErr, s.worker.Wait())
}

// runJobs submits jobs of the task echo, and waits for their results.
func (s *subject) runJobs(ctx context.Context, count int) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, name := range newInputs(count) {
		group.Go(func() error {
			job, err := s.echo.Submit(ctx, named{name})
			if err != nil {
				return err
			}
			_, err = job.Result(ctx)
			return err
		})
	}
	return group.Wait()
}
