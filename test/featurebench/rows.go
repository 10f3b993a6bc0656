package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"time"

	"waggle/client"
)

const (
	// delay is that of a delayed job in every program.
	delay = 50 * time.Millisecond
	// pageSize is the number of jobs that every program lists.
	pageSize = 100
	// maxProcessCalls limits the calls of a cell in which each call starts a process.
	maxProcessCalls = 5
	// pollInterval separates the requests that wait for a job's state. No measurement includes them.
	pollInterval = 5 * time.Millisecond

	startRow  = "start"
	memoryRow = "memory"
)

// row is one feature.
type row struct {
	// name selects the row, here and in the programs.
	name  string
	title string
	// calls is the number of calls in each round, including the cold one.
	calls int
	// prepare and verify run before and after the calls, if they are set. prepare may change the inputs.
	prepare, verify func(ctx context.Context, s *subject, inputs []string) error
	// commands makes one call through the command line, and starts is the number of its processes.
	commands func(ctx context.Context, s *subject, input string) error
	starts   int
}

// Memory is measured while the workers have run only one job.
var rows = []row{
	{name: startRow, title: "A process's start, with the import", calls: maxProcessCalls},
	{name: memoryRow, title: "An idle worker's memory, MB"},
	{name: "result", title: "A job, from submit to result", calls: 31, commands: pushAndWait(0), starts: 2},
	{name: "unique", title: "A unique job", calls: 21},
	{name: "delayed", title: "A job with a delay of 50 ms", calls: 7, commands: pushAndWait(delay), starts: 2},
	{name: "steps", title: "A job of three steps", calls: 21},
	{
		name: "signal", title: "A signal, to the resumed job's result", calls: 11,
		prepare: suspendJobs, commands: signalAndWait, starts: 2,
	},
	{name: "flow-10", title: "A flow of 10 jobs and their sum", calls: 11},
	{name: "flow-1000", title: "A flow of 1,000 jobs and their sum", calls: 3},
	{name: "list", title: "A list of 100 jobs", calls: 11, prepare: completeJobs, commands: listJobs, starts: 1},
	{name: "kv-get", title: "KV get", calls: 51, prepare: putKeys, commands: getKey, starts: 1},
	{name: "kv-put", title: "KV put", calls: 51, verify: checkKeys, commands: putKey, starts: 1},
	{name: "kv-increment", title: "KV increment", calls: 51, commands: incrementKey, starts: 1},
	{name: "transaction", title: "A transaction of a send and an increment", calls: 31},
	{name: "outbox", title: "A job's outbox row, written and committed", calls: 31, verify: awaitKeys},
	{name: "body-100", title: "100 B, sent and received", calls: 31, commands: pushAndPop(100), starts: 2},
	{name: "body-1000000", title: "1 MB, sent and received", calls: 7, commands: pushAndPop(1_000_000), starts: 2},
}

// measure returns one round's figures, which are empty if the subject lacks the feature.
func (r row) measure(ctx context.Context, s *subject) (cell, error) {
	isCommandLine := s.work == nil
	switch {
	case r.name == startRow:
		return timeEach(newInputs(r.calls), func(string) error { return s.start(ctx) })
	case isCommandLine && r.commands == nil:
		return cell{}, nil
	case r.name == memoryRow:
		megabytes, err := treeMemory(s.worker.Process.Pid)
		return cell{cold: []float64{megabytes}}, err
	case isCommandLine:
		return r.withInputs(ctx, s, min(r.calls, maxProcessCalls), func(inputs []string) (cell, error) {
			return timeEach(inputs, func(input string) error { return r.commands(ctx, s, input) })
		})
	default:
		return r.withInputs(ctx, s, r.calls, func(inputs []string) (cell, error) {
			return s.call(ctx, r.name, inputs)
		})
	}
}

// withInputs measures new inputs, between the row's preparation and its verification.
func (r row) withInputs(
	ctx context.Context, s *subject, calls int, measure func(inputs []string) (cell, error),
) (cell, error) {
	inputs := newInputs(calls)
	if r.prepare != nil {
		if err := r.prepare(ctx, s, inputs); err != nil {
			return cell{}, fmt.Errorf("prepare: %w", err)
		}
	}

	measured, err := measure(inputs)
	if err != nil || r.verify == nil {
		return measured, err
	}
	return measured, r.verify(ctx, s, inputs)
}

func newInputs(count int) []string {
	inputs := make([]string, count)
	for i := range inputs {
		inputs[i] = rand.Text()
	}
	return inputs
}

// timeEach times calls that start processes, and so are all cold.
func timeEach(inputs []string, call func(input string) error) (cell, error) {
	var measured cell
	for _, input := range inputs {
		began := time.Now()
		if err := call(input); err != nil {
			return cell{}, err
		}
		measured.cold = append(measured.cold, time.Since(began).Seconds()*1000)
	}
	return measured, nil
}

// suspendJobs makes a job wait for each input as a signal, and appends the job's handle to the input.
func suspendJobs(ctx context.Context, s *subject, inputs []string) error {
	for i, name := range inputs {
		job, err := s.wait.Submit(ctx, named{name})
		if err != nil {
			return err
		}

		err = poll(ctx, func() (bool, error) {
			status, err := job.Status(ctx)
			return err == nil && status.State == client.JobSuspended, err
		})
		if err != nil {
			return err
		}
		inputs[i] = name + " " + job.String()
	}
	return nil
}

// completeJobs makes the app's newest page consist of completed jobs of the task echo.
func completeJobs(ctx context.Context, s *subject, _ []string) error {
	return s.runJobs(ctx, pageSize)
}

// putKeys stores 1 under each input.
func putKeys(ctx context.Context, s *subject, inputs []string) error {
	for _, key := range inputs {
		if _, err := s.client.KV(ctx, client.KVPut(namespace, key, json.RawMessage("1"))); err != nil {
			return err
		}
	}
	return nil
}

// checkKeys fails unless each input is a key with the value 1.
func checkKeys(ctx context.Context, s *subject, inputs []string) error {
	for _, key := range inputs {
		results, err := s.client.KV(ctx, client.KVGet(namespace, key))
		if err != nil {
			return err
		}
		if err := expect(string(results[0].Value), "1"); err != nil {
			return err
		}
	}
	return nil
}

// awaitKeys waits until the task mark has run once for each input.
func awaitKeys(ctx context.Context, s *subject, inputs []string) error {
	for _, key := range inputs {
		err := poll(ctx, func() (bool, error) {
			results, err := s.client.KV(ctx, client.KVGet(namespace, key))
			return err == nil && results[0].Found, err
		})
		if err != nil {
			return err
		}
	}
	return checkKeys(ctx, s, inputs)
}

func poll(ctx context.Context, isDone func() (bool, error)) error {
	for {
		done, err := isDone()
		if done || err != nil {
			return err
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
		}
	}
}

func expect[T comparable](got, want T) error {
	if got != want {
		return fmt.Errorf("the outcome is %.100v, and should be %.100v", got, want)
	}
	return nil
}
