package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/domain/stepinfo"
)

// lastTryTimeout bounds the request that saves a step or suspends a job after the handler's context has ended. It is
// less than the time that a worker then waits for the handler.
const lastTryTimeout = 2 * time.Second

// load reads the job's steps once. A failure interrupts the run.
func (r *stepRun) load() (*history, error) {
	r.loading.Lock()
	defer r.loading.Unlock()

	if r.history != nil {
		return r.history, nil
	}
	if err := r.interrupted(); err != nil {
		return nil, err
	}

	began := time.Now()
	h, err := r.readHistory()
	if err != nil {
		return nil, r.interruptAfter(fmt.Errorf("read the job's steps: %w", err))
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.history = h
	r.waits.replayBegan = began
	r.waits.unseen = map[string]bool{}
	for _, name := range h.openWaits() {
		r.waits.unseen[name] = true
	}
	if r.interruption != nil || r.hasEnded {
		h.order.Stop()
	}
	return h, nil
}

func (r *stepRun) readHistory() (*history, error) {
	list, err := outlast(r.ctx, func() (client.StepList, error) {
		return r.job.client.ReadSteps(r.ctx, r.job.Queue, r.job.IdempotencyKey)
	})
	if hasCode(err, codeUndoing) {
		return r.readUndoing()
	}
	if err != nil {
		return nil, err
	}

	h := newHistory(list, r.grace())
	h.watched, err = r.watchedWaits(h)
	return h, err
}

// watchedWaits saves a run with several open waits a request and a submit for each.
func (r *stepRun) watchedWaits(h *history) (map[string]bool, error) {
	names := h.openWaits()
	if len(names) < 2 || !h.hasWorkflows {
		return nil, nil
	}

	watched := map[string]bool{}
	var children []string
	for _, name := range names {
		if h.entries[name].Kind == stepinfo.KindRun {
			children = append(children, name)
		} else {
			watched[name] = true
		}
	}
	if len(children) == 0 {
		return watched, nil
	}

	waits, err := r.readWaits(children)
	for _, name := range waits.Started {
		watched[name] = true
	}
	return watched, err
}

// readWaits says where waits stand now.
func (r *stepRun) readWaits(names []string) (client.JobWaits, error) {
	return outlast(r.ctx, func() (client.JobWaits, error) {
		return r.job.client.WatchWaits(r.ctx, r.job.Queue, r.job.IdempotencyKey, names, 0)
	})
}

// store completes the request, and sends it. An outcome needs the storing lock. A failure interrupts the run.
func (r *stepRun) store(name string, request client.StepRequest) (client.JobStep, error) {
	request.StepRef = r.refOf(name)
	if hasOutcome(request.Kind) && r.history.hasWorkflows {
		request.Pending = r.unseenWaits(name)
	}

	stored, err := persist(r, func(ctx context.Context) (client.JobStep, error) {
		return r.job.client.StoreStep(ctx, r.job.Queue, request)
	})
	if err != nil {
		return stored, r.interruptAfter(fmt.Errorf("store %s %q: %w", request.Kind, name, err))
	}
	return stored, nil
}

func (r *stepRun) unseenWaits(except string) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r.waits.unseen)), func(name string) bool { return name == except })
}

// interruptAfter ends the run after a failed request. The handler must not act on that, as another run would not.
func (r *stepRun) interruptAfter(err error) error {
	switch {
	case errors.Is(err, client.ErrLeaseLost):
		r.cancel(client.ErrLeaseLost)
		return r.interrupt(errLeaseLost)
	case hasCode(err, "job_cancelled"), hasCode(err, codeUndoing):
		r.cancel(worker.ErrJobCancelled)
		return r.interrupt(errCancelled)
	case hasCode(err, "step_limit"):
		return r.interrupt(worker.DeadLetter(err))
	case r.isOver():
		return r.interrupt(r.endOfContext(err))
	}
	return r.interrupt(err)
}

func (r *stepRun) hasLostLease() bool { return errors.Is(context.Cause(r.ctx), client.ErrLeaseLost) }

func (r *stepRun) refOf(name string) client.StepRef {
	m := &r.job.message
	return client.StepRef{
		JobPlace: client.JobPlace{PartitionID: m.PartitionID, Offset: m.Offset},
		LeaseID:  m.LeaseID, IdempotencyKey: r.job.IdempotencyKey, Name: name,
	}
}

// persist outlasts outages while the handler's context lives. After a timeout, a cancellation or a stop, the lease
// still holds the job, so it tries once more: otherwise a step that has done its work would run again.
func persist[T any](r *stepRun, request func(context.Context) (T, error)) (T, error) {
	response, err := outlast(r.ctx, func() (T, error) { return request(r.ctx) })
	if err == nil || r.ctx.Err() == nil || r.hasLostLease() {
		return response, err
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.ctx), lastTryTimeout)
	defer cancel()
	return request(ctx)
}
