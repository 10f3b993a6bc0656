package step

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/broker/seal"
	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/step/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
	"waggle/pg/leasework"
)

// The refusals of a worker's requests.
var (
	ErrLeaseLost = feature.Refuse(http.StatusConflict, "lease_lost",
		"the lease does not hold this job; stop the handler: the job has ended or will run again")
	ErrCancelled = feature.Refuse(http.StatusConflict, "job_cancelled",
		"the job has been cancelled; stop the handler, and begin no further step, wait or child")
	ErrLimit = feature.Refuse(http.StatusConflict, "step_limit",
		"a job can have %d steps and waits, with %d MiB of values; store large values elsewhere, or split the job",
		stepinfo.MaxSteps, stepinfo.MaxBytes>>20)
	errNoTask = job.Invalid("only the jobs of tasks have steps and messages: "+
		"use the group %s of a queue APP.high, APP.normal or APP.low", taskinfo.Group)
	errRemoved = feature.Refuse(http.StatusConflict, "message_removed",
		"the job cannot wait, because retention, a size limit or a purge removed its message while it ran; "+
			"submit it again, and keep messages for longer than their jobs take")
	errSuspendedQuota = feature.Refuse(http.StatusForbidden, "suspended_quota_exceeded",
		"the tenant has reached --max-suspended-jobs; cancel suspended jobs or raise the limit")
)

// Holder is a worker that runs a job.
type Holder struct {
	// Tenant owns the job.
	Tenant uuid.UUID
	// Lease must hold the job.
	Lease uuid.UUID
	// Job is as in the pop response.
	Job jobinfo.Ref
	// Key is the job's idempotency key.
	Key uuid.UUID
}

// Request stores a step or asks for a wait. The caller has checked its name and limits.
type Request struct {
	// Name and Kind are as in stepinfo.Step.
	Name string
	Kind stepinfo.Kind
	// Value is the JSON text of a step's result or error, or empty. Duration is how long the step ran.
	Value    []byte
	Duration time.Duration
	// Timeout fixes the deadline of a new wait.
	Timeout time.Duration
	// Detached keeps the child of a new wait running if the job is cancelled.
	Detached bool
	// Undo says that a new step must be undone if the job fails for good or is cancelled.
	Undo bool
	// Signal is the one that a new wait is for, if that has another name than the wait.
	Signal string
	// Topics are those of a new wait for a message.
	Topics []string
	// Pending names the job's waits whose outcome the handler has not got. They come after this one in the order.
	Pending []string
}

// needsWorkflows reports whether a broker of release 0.7.0 would get the request wrong.
func (r *Request) needsWorkflows() bool {
	isNewKind := r.Kind == stepinfo.KindReceive || r.Kind == stepinfo.KindRetry || r.Kind == stepinfo.KindPatch
	hasNewField := r.Undo || r.Signal != "" || len(r.Pending) > 0
	return isNewKind || hasNewField || len(r.Value) > jobinfo.LargeValueBytes
}

// Store returns the step or wait that the job has under the name, which it creates if there is none. For a
// cancelled job it returns ErrCancelled. A step has then been stored, since its effect has happened, but no wait.
func (s *Service) Store(ctx context.Context, holder Holder, request Request) (stepinfo.Step, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.admitWorker(ctx, holder.Tenant, request.needsWorkflows()); err != nil {
		return stepinfo.Step{}, err
	}

	var of owner
	var stored store.Inserted
	var cancelled bool
	write := func(tx *pg.BundleTx, held *leasework.Held) error {
		cancelled = held.Cancelled
		if cancelled && request.Kind.IsWait() {
			return ErrCancelled
		}

		of = owner{app: store.App{Tenant: holder.Tenant, Name: held.App}, queue: held.Queue, job: holder.Key}
		value, err := encode(request.Value, held.Seals, s.env.Keys.Step(held.Queue, holder.Key, request.Name))
		if err == nil {
			store.QueueInsert(tx, held, request.row(holder, value), &stored)
		}
		return err
	}
	call := leasework.Call{StartsChild: request.Kind == stepinfo.KindRun, Bytes: len(request.Value), Write: write}
	if request.Undo {
		call.AddsUndoTo = holder.Key
	}
	for !stored.Known {
		if err := s.withLease(ctx, holder, call); err != nil {
			return stepinfo.Step{}, err
		}
	}

	switch {
	case cancelled:
		return stepinfo.Step{}, ErrCancelled
	case stored.Step == nil:
		return stepinfo.Step{}, ErrLimit
	case stored.Step.Kind == leasework.KindMark:
		return stepinfo.Step{}, ErrUndoing
	case stored.Step.Kind != request.Kind:
		return stepinfo.Step{}, feature.Refuse(http.StatusConflict, "step_kind_mismatch",
			"the job has stored %q with the kind %s, not %s; use another name, or replay the job with --restart",
			request.Name, stored.Step.Kind, request.Kind)
	case !request.Kind.IsWait():
		s.events.WithLabelValues("stored").Inc()
	}
	if err := s.loadBody(ctx, of, stored.Step); err != nil {
		return stepinfo.Step{}, err
	}
	return s.decode(of, stored.Step)
}

// loadBody reads a large value, which the round has left out.
func (s *Service) loadBody(ctx context.Context, of owner, row *store.Step) (err error) {
	if row.Body != nil {
		return nil
	}
	if row.Kind.IsWait() { // a step's value has come with its request, which has reserved memory for it
		if err := s.jobs.ReserveLarge(ctx, mostBytesOf(row.Kind)); err != nil {
			return err
		}
	}

	row.Body, err = store.ReadBody(ctx, s.env.DB, of.queue, of.job, row.Name)
	if err == nil && row.Body == nil {
		return ErrLeaseLost // the job's queue has been deleted since
	}
	return err
}

// mostBytesOf returns about the size limit of a wait's value.
func mostBytesOf(wait stepinfo.Kind) int64 {
	if wait == stepinfo.KindRun {
		return stepinfo.MaxOutcomeBytes
	}
	return jobinfo.MaxResultBytes
}

func (r *Request) row(holder Holder, value store.Value) *store.NewStep {
	row := &store.NewStep{
		Tenant: holder.Tenant, Job: holder.Key, Name: r.Name, Kind: r.Kind, Value: value, Duration: r.Duration,
		Pending: r.Pending, Undo: r.Undo,
	}
	if r.Kind.IsWait() {
		row.Timeout = &r.Timeout
	}

	switch {
	case r.Kind == stepinfo.KindSignal:
		row.Awaits = new(cmp.Or(r.Signal, r.Name))
	case r.Kind == stepinfo.KindReceive:
		row.Awaits = new(store.AwaitedTopics(holder.Key, r.Topics))
	case r.Kind == stepinfo.KindRun && r.Detached:
		row.Awaits = new(stepinfo.DetachedPrefix + uuid.NewString())
	case r.Kind == stepinfo.KindRun:
		row.Awaits = new(stepinfo.FlowPrefix + uuid.NewString())
	}
	return row
}

// Suspend ends the job's delivery. It reports false if one of the named waits is over, so that the job is delivered
// again at once, or if the job has been cancelled.
func (s *Service) Suspend(ctx context.Context, holder Holder, waits ...string) (bool, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.admitWorker(ctx, holder.Tenant, len(waits) > 1); err != nil {
		return false, err
	}
	if err := s.requireWaitRoom(ctx, holder, waits); err != nil {
		return false, err
	}

	var place jobinfo.Place
	var remaining *time.Duration
	write := func(tx *pg.BundleTx, held *leasework.Held) error {
		place = held.Place
		store.QueueSuspend(tx, held, holder.Key, waits, &remaining)
		return nil
	}
	if err := s.withLease(ctx, holder, leasework.Call{Suspends: true, Write: write}); err != nil {
		return false, err
	}

	if remaining == nil {
		s.open(ctx, place)
		return false, nil
	}
	s.suspended.Add(holder.Tenant, 1)
	s.events.WithLabelValues("suspended").Inc()
	s.Loop.Expect(*remaining)
	return true, nil
}

// admit applies no rate limit, because leases bound these requests.
func (s *Service) admit(ctx context.Context, tenant uuid.UUID) error {
	if err := s.suspended.Allow(tenant, 0); err != nil {
		return err
	}
	return s.env.DB.RequireStep(ctx, migration.Steps)
}

func (s *Service) admitWorker(ctx context.Context, tenant uuid.UUID, needsWorkflows bool) error {
	if err := s.admit(ctx, tenant); err != nil || !needsWorkflows {
		return err
	}
	return s.env.DB.RequireStep(ctx, migration.Workflows)
}

func (s *Service) withLease(ctx context.Context, holder Holder, call leasework.Call) error {
	call.Tenant, call.Lease, call.Job = holder.Tenant, holder.Lease, holder.Job
	err := s.env.Broker.WithLease(ctx, &call)
	switch {
	case errors.Is(err, leasework.ErrLeaseLost):
		return ErrLeaseLost
	case errors.Is(err, leasework.ErrRemoved):
		return errRemoved
	case errors.Is(err, leasework.ErrUndoing):
		return ErrUndoing
	case errors.Is(err, leasework.ErrNotUndoing):
		return ErrNotUndoing
	case errors.Is(err, leasework.ErrNoTask):
		return errNoTask
	case errors.As(err, new(*seal.KeyError)):
		return errNoKey(err)
	}
	return err
}
