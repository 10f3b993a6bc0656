package worker

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"sync"

	"waggle/client"
	"waggle/client/internal/waithook"
)

// ErrJobCancelled is the cause of a handler's context when its job, or any job of its batch, has been cancelled. If the
// handler then returns an error, that job ends as cancelled, and the others are delivered again without using up an
// attempt. Returning nil still completes them all.
var ErrJobCancelled = errors.New("the job was cancelled")

// handlerCall is one call of a handler with key or message delivery.
type handlerCall struct {
	worker *worker
	lease  *messageLease
	next   Func
	// jobs are copied from the messages, which the handler may modify. single saves their allocation.
	jobs   []client.JobPlace
	single [1]client.JobPlace
	// cancel is nil unless the handler has started. The mutex of the lease's cancellations guards it.
	cancel context.CancelCauseFunc
	loan   loan

	mu      sync.Mutex // guards what follows
	results jobResults
}

type jobResults map[client.JobPlace]*json.RawMessage

func (s *source) newCall(lease *messageLease, next Func, messages []client.Message) *handlerCall {
	c := &handlerCall{worker: s.worker, lease: lease, next: next, loan: loan{source: s, lease: lease}}
	c.jobs = c.single[:0]
	for i := range messages {
		c.jobs = append(c.jobs, placeOf(&messages[i]))
	}
	return c
}

// run is a Func. Its context is inside that of the handler timeout, so a cancellation does not make the worker abandon
// the handler. The end of the lease releases the context.
func (c *handlerCall) run(ctx context.Context, messages []client.Message) error {
	ctx, cancel := context.WithCancelCause(ctx)
	if !c.lease.cancellations.admit(c, cancel) {
		return ErrJobCancelled
	}

	lend := func(wait context.Context) (func(), error) { return c.loan.begin(ctx, wait) }
	return c.next(withReporter(waithook.With(ctx, lend), c), messages)
}

func (c *handlerCall) setProgress(job client.JobPlace, progress json.RawMessage) {
	c.lease.progress.set(job, progress)
	if c.lease.renewal.Stop() { // the renewals have not begun
		c.lease.renewal.Reset(0)
	}
}

func (c *handlerCall) setResult(job client.JobPlace, result json.RawMessage) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.results == nil {
		c.results = jobResults{}
	}
	c.results[job] = &result
}

func (c *handlerCall) resultOf(job client.JobPlace) *json.RawMessage {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.results[job]
}

// end takes what the handler has reported. Later reports have no effect.
func (c *handlerCall) end() jobResults {
	c.mu.Lock()
	defer c.mu.Unlock()

	results := c.results
	c.results = nil
	return results
}

// endCancelled ends a run after a call with a cancelled job. The broker settles that job with any negative ack of it or
// of an earlier job of its key, and records an attempt only if it is not handed back.
func (s *source) endCancelled(r *run, call *handlerCall) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	parts := s.splitByKey(r.lease, r.messages)
	r.messages = nil
	for i := range parts {
		if r.lease.cancellations.interrupted(call, placeOf(&parts[i].messages[0])) {
			s.reject(&parts[i], verdict{error: errNoCause, status: client.Retry})
		} else {
			s.handBack(&parts[i])
		}
	}
}

// cancellations connects the cancelled jobs that a lease's renewals report with its handler calls.
type cancellations struct {
	mu    sync.Mutex // guards what follows
	jobs  map[client.JobPlace]bool
	calls []*handlerCall
}

// admit reports whether a call may start, and if so keeps the function that cancels it.
func (c *cancellations) admit(call *handlerCall, cancel context.CancelCauseFunc) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.hasAny(call.jobs) {
		return false
	}
	call.cancel = cancel
	c.calls = append(c.calls, call)
	return true
}

// add cancels the calls of the jobs.
func (c *cancellations) add(jobs []client.JobPlace) {
	if len(jobs) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.jobs == nil {
		c.jobs = map[client.JobPlace]bool{}
	}
	for _, job := range jobs {
		c.jobs[job] = true
	}

	for _, call := range c.calls {
		if c.hasAny(call.jobs) {
			call.cancel(ErrJobCancelled)
		}
	}
}

// affect reports whether any job of the call is cancelled.
func (c *cancellations) affect(call *handlerCall) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.hasAny(call.jobs)
}

// interrupted reports whether a job is cancelled, and the call has started on it.
func (c *cancellations) interrupted(call *handlerCall, job client.JobPlace) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobs[job] && call.cancel != nil && slices.Contains(call.jobs, job)
}

// hasAny needs the mutex.
func (c *cancellations) hasAny(jobs []client.JobPlace) bool {
	return slices.ContainsFunc(jobs, func(job client.JobPlace) bool { return c.jobs[job] })
}
