package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"waggle/client"
	"waggle/client/worker"
	"waggle/test/clienttest"
)

type job = worker.Message[clienttest.Plan]

var errPlanned = errors.New(clienttest.Reason)

func configOf(queue string, options *clienttest.Worker) worker.Config {
	config := worker.Config{
		Queue:          queue,
		Group:          options.Group,
		Delivery:       cmp.Or(client.DeliveryMode(options.Delivery), worker.PerKey),
		Concurrency:    options.Concurrency,
		MaxBytes:       options.MaxBytes,
		Lease:          milliseconds(options.LeaseMs),
		HandlerTimeout: milliseconds(options.HandlerTimeoutMs),
		StopTimeout:    milliseconds(options.StopTimeoutMs),
		SkipExisting:   options.SkipExisting,
		Topics:         options.Topics,
		Filter:         options.Filter,
		ReplaceFilter:  options.ReplaceFilter,
	}
	if options.BackoffMs > 0 {
		config.Backoff = func(attempt int) time.Duration { return milliseconds(attempt * options.BackoffMs) }
	}
	return config
}

func (p *program) workInPool(ctx context.Context) error {
	var queues []worker.Queue
	for _, q := range p.Pool.Queues {
		served := worker.Serve(configOf(q.Queue, &q.Worker), worker.Handle(p.follow))
		queues = append(queues, served.WithPriority(q.Priority).WithWeight(cmp.Or(q.Weight, 1)))
	}
	return worker.RunPool(ctx, p.client, worker.PoolConfig{Concurrency: p.Pool.Concurrency}, queues...)
}

func (p *program) work(ctx context.Context) error {
	if p.Pool != nil {
		return p.workInPool(ctx)
	}

	handler := worker.Handle(p.follow)
	if p.RelayTo != "" {
		handler = worker.HandleWithCodec(client.BytesCodec{}, p.relay)
	}
	return worker.Run(ctx, p.client, configOf(p.Queue, p.Worker), handler.OtherVersions())
}

// follow does what the job's plan says.
func (p *program) follow(ctx context.Context, j job) error {
	id := j.TransactionID
	run := p.nextRun(j)
	report(clienttest.Event{Kind: clienttest.Started, ID: id, Key: j.Key, Attempt: j.DeliveryAttempt})
	defer report(clienttest.Event{Kind: clienttest.Ended, ID: id, Key: j.Key, Attempt: j.DeliveryAttempt})

	if err := setReports(j, run); err != nil {
		return err
	}
	if run.Block {
		err := wait(ctx, id, p.released)
		if err != nil && !run.IgnoreCancel {
			return err
		}
	}
	if run.TransactTo != "" {
		p.transact(context.WithoutCancel(ctx), j, run.TransactTo)
	}
	if run.SleepMs > 0 {
		if err := wait(ctx, id, time.After(milliseconds(run.SleepMs))); err != nil {
			return err
		}
	}
	time.Sleep(milliseconds(run.BusyMs))

	switch run.Result {
	case "fail":
		return errPlanned
	case "retryAfter":
		return worker.RetryAfter(milliseconds(run.DelayMs), errPlanned)
	case "snooze":
		return worker.Snooze(milliseconds(run.DelayMs))
	case "deadLetter":
		return worker.DeadLetter(errPlanned)
	}
	return nil
}

func (p *program) nextRun(j job) clienttest.Run {
	p.mu.Lock()
	defer p.mu.Unlock()

	earlier := p.runs[j.TransactionID]
	p.runs[j.TransactionID]++
	if earlier >= len(j.Value.Runs) {
		return clienttest.Run{}
	}
	return j.Value.Runs[earlier]
}

// wait reports and returns a cancellation that comes before the channel is ready.
func wait[T any](ctx context.Context, id string, ready <-chan T) error {
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
	}

	cause := context.Cause(ctx)
	event := clienttest.Event{Kind: clienttest.Cancelled, ID: id}
	if errors.Is(cause, client.ErrLeaseLost) || errors.Is(cause, worker.ErrJobCancelled) {
		event.Error = errorName(cause)
	}
	report(event)
	return cause
}

func (p *program) transact(ctx context.Context, j job, queue string) {
	item, err := client.NewStream[string](p.client, queue).Item(ctx, j.TransactionID)
	if err == nil {
		transaction := client.Transaction{Push: []client.Item{item}, Ack: []client.Ack{j.Ack()}, Group: j.Group}
		_, err = p.client.Transact(ctx, transaction)
	}

	if err != nil {
		report(clienttest.Event{Kind: clienttest.Failed, ID: j.TransactionID, Error: errorName(err)})
		return
	}
	report(clienttest.Event{Kind: clienttest.Committed, ID: j.TransactionID})
}

func (p *program) relay(ctx context.Context, j worker.Message[[]byte]) error {
	binary := j.Wire != nil && j.Wire.Encoding == client.EncodingBase64
	report(clienttest.Event{
		Kind:          clienttest.Received,
		ID:            j.TransactionID,
		Key:           j.Key,
		Bytes:         j.Value,
		Binary:        binary,
		Headers:       j.Headers,
		SchemaVersion: j.SchemaVersion,
	})

	id := client.WithTransactionID(j.TransactionID)
	if binary {
		return client.NewStreamWithCodec(p.client, p.RelayTo, client.BytesCodec{}).Send(ctx, j.Value, id)
	}

	// Go has no type for any JSON value that keeps large integers, except the text itself.
	return client.NewStream[json.RawMessage](p.client, p.RelayTo).Send(ctx, j.Value, id)
}
