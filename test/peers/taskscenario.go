package main

import (
	"context"
	"time"
)

const (
	concurrentSubmitters = 64
	// latencyInterval makes 50 jobs/s.
	latencyInterval = 20 * time.Millisecond
)

// taskScenario adds its figures to the sample of a run. It may leave jobs waiting, but no worker running.
type taskScenario struct {
	name    string
	measure func(*taskRun, context.Context) error
}

// taskScenarios is in the order of a run, in which the worker of latency warms up on the jobs of those before it.
var taskScenarios = []taskScenario{
	{"submit", (*taskRun).measureSubmit},
	{"concurrent", (*taskRun).measureConcurrent},
	{"latency", (*taskRun).measureLatency},
	{"backlog", (*taskRun).measureBacklog},
	{"warm", (*taskRun).measureWarmBacklog},
}

func (r *taskRun) measureSubmit(ctx context.Context) error {
	order := taskOrder{Mode: r.system.modes[0], Count: r.size / 3, Submitters: 1}
	if err := r.warmUpSender(ctx, order); err != nil {
		return err
	}

	before := r.backend.cpuTimes(r.sender)
	receipt, err := r.submit(ctx, order)
	if err != nil {
		return err
	}
	cpu := r.backend.cpuTimes(r.sender).minus(before)

	millisEach := func(total time.Duration) float64 { return 1000 * total.Seconds() / float64(order.Count) }
	r.sample[submitTime] = millisEach(receipt.Elapsed)
	r.sample[senderCPU] = millisEach(cpu.client)
	r.sample[serverCPU] = millisEach(cpu.brokers + cpu.postgres)
	return nil
}

func (r *taskRun) measureConcurrent(ctx context.Context) error {
	figures := map[submitMode]*taskFigure{blockingCalls: threadsRate, asyncCalls: asyncRate}
	for _, mode := range r.system.modes {
		order, err := r.concurrentOrder(ctx, mode)
		if err != nil {
			return err
		}
		if err := r.warmUpSender(ctx, order); err != nil {
			return err
		}

		receipt, err := r.submit(ctx, order)
		if err != nil {
			return err
		}
		r.sample[figures[mode]] = float64(order.Count) / receipt.Elapsed.Seconds()
	}
	return nil
}

// concurrentOrder returns an order that would last a second at the rate of a trial, within bounds. With a fixed size,
// either the slowest system would take too long, or the fastest would be over too soon.
func (r *taskRun) concurrentOrder(ctx context.Context, mode submitMode) (taskOrder, error) {
	order := taskOrder{Mode: mode, Count: r.size / 3, Submitters: concurrentSubmitters}
	trial, err := r.submit(ctx, order)
	if err != nil {
		return taskOrder{}, err
	}

	perSecond := int(float64(order.Count) / trial.Elapsed.Seconds())
	order.Count = min(max(perSecond, order.Count), r.size*r.system.scale/2)
	return order, nil
}

// warmUpSender submits a part of the order, so that connections are open and code is compiled.
func (r *taskRun) warmUpSender(ctx context.Context, order taskOrder) error {
	order.Count /= 3
	_, err := r.submit(ctx, order)
	return err
}

func (r *taskRun) measureLatency(ctx context.Context) error {
	order := taskOrder{Mode: r.system.modes[0], Count: r.size / 12, Submitters: 1}
	if _, err := r.submit(ctx, order); err != nil {
		return err
	}
	if err := r.startWorker(ctx); err != nil {
		return err
	}
	defer r.stopWorker()
	if err := r.awaitJobs(ctx); err != nil {
		return err
	}

	order.Interval = latencyInterval
	receipt, err := r.submit(ctx, order)
	if err != nil {
		return err
	}
	if err := r.awaitJobs(ctx); err != nil {
		return err
	}

	latency := percentilesOf(r.ledger.latencies(receipt.Submits))
	r.sample[medianLatency] = latency.p50
	r.sample[p99Latency] = latency.p99
	return nil
}

func (r *taskRun) measureBacklog(ctx context.Context) error {
	if err := r.runBacklog(ctx, r.size); err != nil {
		return err
	}
	r.sample[backlogRate] = r.ledger.rate(r.size, 0)
	return nil
}

func (r *taskRun) measureWarmBacklog(ctx context.Context) error {
	count := r.size * r.system.scale
	if err := r.runBacklog(ctx, count); err != nil {
		return err
	}
	r.sample[warmRate] = r.ledger.rate(count, count/4)
	return nil
}

// runBacklog submits jobs to an empty queue, and then runs them in a new worker.
func (r *taskRun) runBacklog(ctx context.Context, count int) error {
	if err := r.drain(ctx); err != nil {
		return err
	}
	if _, err := r.submit(ctx, taskOrder{Mode: inBulk, Count: count}); err != nil {
		return err
	}

	// This also shows that the query which later finds no unfinished job can find one.
	if err := awaitCount(ctx, "unfinished jobs", count, r.unfinished); err != nil {
		return err
	}
	return r.drain(ctx)
}
