package main

import (
	"context"
	"fmt"
	"time"
)

// startReportInterval is how often handlers report their starts. python/tasks/starts.py and typescript/starts.js have
// the same value.
const startReportInterval = 100 * time.Millisecond

// taskOrder is a line of a sender's input. The argument of each job is its number.
type taskOrder struct {
	Mode  submitMode `json:"mode"`
	First int        `json:"first"`
	Count int        `json:"count"`
	// Submitters is the number of concurrent loops that share the jobs.
	Submitters int `json:"submitters"`
	// Interval is the time from one submit to the next. With 0, they follow each other at once.
	Interval time.Duration `json:"intervalNanos"`
}

// taskReceipt is the sender's line after the last submit of an order has returned.
type taskReceipt struct {
	Elapsed time.Duration `json:"elapsedNanos"`
	// Submits has the monotonic time at which each submit began, if the order has an interval.
	Submits []time.Duration `json:"submitNanos"`
}

// taskRun is one system in one round. Its sender runs throughout, and a worker only while a scenario needs one.
type taskRun struct {
	system taskSystem
	// size is the value of -task-jobs.
	size int
	// sample collects the figures of the scenarios.
	sample taskSample

	backend        *backend
	sender, worker *clientProcesses
	ledger         taskLedger
}

// start returns when the sender has created the schema and is ready.
func (r *taskRun) start(ctx context.Context, program string, server *postgres) (err error) {
	r.backend, err = startBackend(ctx, r.system.backend, program, server)
	if err != nil {
		return err
	}

	r.sender, err = startClients(r.system.senderCommand(r.backend.url))
	if err != nil {
		return err
	}
	return r.sender.skipLines(ctx, 1)
}

func (r *taskRun) stop() {
	r.stopWorker()
	r.sender.stop()
	r.backend.stop()
}

// submit numbers the jobs of the order, and returns when they are stored.
func (r *taskRun) submit(ctx context.Context, order taskOrder) (taskReceipt, error) {
	order.First = r.ledger.add(order.Count)
	if err := r.sender.write(order); err != nil {
		return taskReceipt{}, err
	}

	var receipt taskReceipt
	if err := r.sender.read(ctx, &receipt); err != nil {
		return taskReceipt{}, fmt.Errorf("submit: %w", err)
	}
	return receipt, nil
}

// drain runs the jobs that wait, if there are any, in a new worker, and stops it.
func (r *taskRun) drain(ctx context.Context) error {
	if r.ledger.waiting == 0 {
		return nil
	}

	if err := r.startWorker(ctx); err != nil {
		return err
	}
	defer r.stopWorker()
	return r.awaitJobs(ctx)
}

func (r *taskRun) startWorker(ctx context.Context) (err error) {
	// This gives a peer the statistics that autovacuum would provide on a database that has run for longer, and
	// removes the rows of earlier scenarios.
	if r.system.backend == onPostgres {
		if _, err := r.backend.pool.Exec(ctx, "vacuum analyze"); err != nil {
			return fmt.Errorf("vacuum: %w", err)
		}
	}

	r.worker, err = startClients(r.system.workerCommand(r.backend.url))
	return err
}

func (r *taskRun) stopWorker() {
	r.worker.stop()
	r.worker = nil
}

// awaitJobs fails unless every job so far runs exactly once, and is then stored as completed.
func (r *taskRun) awaitJobs(ctx context.Context) error {
	for r.ledger.waiting > 0 {
		if err := r.readStarts(ctx); err != nil {
			return err
		}
	}
	if err := awaitCount(ctx, "unfinished jobs", 0, r.unfinished); err != nil {
		return err
	}

	// A second run of a job may not have been reported yet.
	sleep(ctx, 2*startReportInterval)
	for r.worker.hasUnreadLines() {
		if err := r.readStarts(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (r *taskRun) readStarts(ctx context.Context) error {
	var starts []taskStart
	if err := r.worker.read(ctx, &starts); err != nil {
		return fmt.Errorf("wait for %d of %d jobs: %w", r.ledger.waiting, len(r.ledger.starts), err)
	}
	return r.ledger.record(starts)
}

func (r *taskRun) unfinished(ctx context.Context) (int, error) {
	if r.system.backend != onBroker {
		return r.backend.count(ctx, r.system.unfinished)
	}

	completed, err := r.backend.count(ctx, waggleCompleted)
	return len(r.ledger.starts) - completed, err
}
