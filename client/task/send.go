package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
)

var errNotSent = errors.New("a send middleware returned nil for a job that was not sent; return the error of next")

// Submit sends a job, and returns when it is durable. Concurrent submits share requests, except with WithUnique. The
// errors are those of client.Stream.Send; that for invalid arguments or options matches client.ErrInvalid.
func (t *Task[A, R]) Submit(ctx context.Context, args A, options ...SendOption) (*Handle[R], error) {
	job := t.newDraft(args, options)
	if job.err != nil {
		return nil, job.err
	}
	conn, err := job.task.app.connect()
	if err != nil {
		return nil, err
	}

	handle := &Handle[R]{client: conn.client}
	if job.unique == nil {
		handle.job, err = job.submit(ctx, conn)
	} else {
		handle.job, handle.Duplicate, err = job.submitUnique(ctx, conn)
	}
	if err != nil {
		return nil, fmt.Errorf("submit task %q: %w", t.Name(), err)
	}

	if !handle.Duplicate {
		handle.blockage = blockageOf(ctx, stagePlan{jobs: []*draft{job}})
	}
	return handle, nil
}

// draft is a job that is not sent yet. It does not change, so it can be sent more than once.
type draft struct {
	sendOptions
	task *definition
	args []byte
	// err says why the arguments or options are invalid.
	err error
}

func (t *Task[A, R]) newDraft(args A, options []SendOption) *draft {
	d := &draft{task: t.definition, sendOptions: sendOptions{priority: t.definition.priority}}
	for _, option := range options {
		option(&d.sendOptions)
	}
	if err := d.check(); err != nil {
		d.err = fmt.Errorf("%w: task %q: %w", client.ErrInvalid, t.Name(), err)
		return d
	}

	d.args, d.err = encodeArgs(t.definition, args)
	if d.err != nil {
		d.err = fmt.Errorf("%w: the arguments do not fit task %q: %w", client.ErrInvalid, t.Name(), d.err)
	}
	return d
}

// checkForFlow refuses a job that is invalid, or has an option that a flow does not support.
func (d *draft) checkForFlow() error {
	switch {
	case d == nil:
		return fmt.Errorf("%w: a job in a flow is the zero value; create it with Task.Job", client.ErrInvalid)
	case d.delay != 0 || d.unique != nil || d.debounce != nil:
		return fmt.Errorf("%w: task %q: WithDelay, WithUnique and WithDebounce do not work in a flow; use Task.Submit",
			client.ErrInvalid, d.task.name)
	}
	return d.err
}

// checkForOutbox is checkForFlow for the application's transaction.
func (d *draft) checkForOutbox() error {
	if d.unique != nil || d.debounce != nil {
		return fmt.Errorf("%w: task %q: WithUnique and WithDebounce do not work in the outbox; "+
			"send a plain job whose handler submits this one, or use Task.Submit", client.ErrInvalid, d.task.name)
	}
	return d.err
}

// send calls store inside the app's middleware. If middleware repeats it, the transaction ID stays the same.
func (d *draft) send(ctx context.Context, store func(context.Context, client.Item) error) error {
	queue := taskinfo.Queue(d.task.app.name, string(d.priority))
	id := uuid.NewString()

	isStored := false
	last := func(ctx context.Context, job *Outgoing) error {
		item := client.Item{Queue: queue, TransactionID: id, Key: d.key, Payload: d.args, Delay: d.delay}
		item.Headers = d.finalHeaders(ctx, job.Headers)
		err := store(ctx, item)
		isStored = err == nil
		return err
	}

	job := &Outgoing{Task: d.task.name, Queue: queue, Key: d.key, Args: d.args, Headers: map[string]string{}}
	maps.Copy(job.Headers, d.headers)
	if err := through(ctx, d.task.app.config.SendMiddleware, job, last); err != nil {
		return err
	}
	if !isStored {
		return errNotSent
	}
	return nil
}

// finalHeaders drops the headers that identify another job, which a handler may have copied from its own.
func (d *draft) finalHeaders(ctx context.Context, given map[string]string) map[string]string {
	headers := make(map[string]string, len(given)+1)
	maps.Copy(headers, given)
	delete(headers, taskinfo.FlowHeader)
	delete(headers, taskinfo.TagsHeader)
	delete(headers, jobinfo.ReplayOfHeader)
	delete(headers, jobinfo.FirstIDHeader)

	headers[taskinfo.TaskHeader] = d.task.name
	if tags := tagsHeader(ctx, d.tags); tags != "" {
		headers[taskinfo.TagsHeader] = tags
	}
	injectTrace(ctx, headers)
	return headers
}

func (d *draft) submit(ctx context.Context, conn *connection) (job *client.JobHandle, err error) {
	declaration := conn.declarationOf(d.task.app)
	if err := declaration.attempt(ctx); err != nil {
		return nil, err
	}

	partition := ""
	if d.key == "" {
		partition = declaration.partitioner.choose(d.task, d.args)
	}

	stream := conn.streams[d.priority]
	err = d.send(ctx, func(ctx context.Context, item client.Item) (err error) {
		item.Partition = partition
		job, err = stream.Submit(ctx, taskinfo.Group, item.Payload, func(sent *client.Item) { *sent = item })
		return err
	})
	return job, err
}

func (d *draft) submitUnique(ctx context.Context, conn *connection) (job *client.JobHandle, duplicate bool, err error) {
	if err := conn.declarationOf(d.task.app).require(ctx); err != nil {
		return nil, false, err
	}

	err = d.send(ctx, func(ctx context.Context, item client.Item) (err error) {
		request := client.UniqueJob{
			Queue: item.Queue, Key: item.Key, Headers: item.Headers, Payload: item.Payload,
			TransactionID: item.TransactionID, Unique: *d.unique, DelayMs: millis(d.delay),
		}
		if d.debounce != nil {
			request.DebounceMs = millis(*d.debounce)
		}
		job, duplicate, err = conn.client.SubmitUnique(ctx, request)
		return err
	})
	return job, duplicate, err
}

// millis rounds up, so that a job is never early.
func millis(d time.Duration) int64 { return (d + time.Millisecond - 1).Milliseconds() }
