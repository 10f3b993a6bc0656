package step

import (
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
	errNoTask = job.Invalid("only the jobs of tasks have steps: "+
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
}

// Store returns the step or wait that the job has under the name, which it creates if there is none. For a
// cancelled job it returns ErrCancelled. A step has then been stored, since its effect has happened, but no wait.
func (s *Service) Store(ctx context.Context, holder Holder, request Request) (stepinfo.Step, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := s.admit(ctx, holder.Tenant); err != nil {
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
	call := leasework.Call{StartsChild: request.Kind == stepinfo.KindRun, Write: write}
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
	case stored.Step.Kind != request.Kind:
		return stepinfo.Step{}, feature.Refuse(http.StatusConflict, "step_kind_mismatch",
			"the job has stored %q with the kind %s, not %s; use another name, or replay the job with --restart",
			request.Name, stored.Step.Kind, request.Kind)
	case !request.Kind.IsWait():
		s.events.WithLabelValues("stored").Inc()
	}
	return s.decode(of, stored.Step)
}

func (r *Request) row(holder Holder, value store.Value) *store.NewStep {
	row := &store.NewStep{
		Tenant: holder.Tenant, Job: holder.Key, Name: r.Name, Kind: r.Kind, Value: value, Duration: r.Duration,
	}
	if r.Kind.IsWait() {
		row.Timeout = &r.Timeout
	}

	switch {
	case r.Kind == stepinfo.KindSignal:
		row.Awaits = &r.Name
	case r.Kind == stepinfo.KindRun && r.Detached:
		row.Awaits = new(stepinfo.DetachedPrefix + uuid.NewString())
	case r.Kind == stepinfo.KindRun:
		row.Awaits = new(stepinfo.FlowPrefix + uuid.NewString())
	}
	return row
}

// Suspend ends the job's delivery. It reports false if the named wait is over, so that the job is delivered again at
// once, or if the job has been cancelled.
func (s *Service) Suspend(ctx context.Context, holder Holder, wait string) (bool, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()
	if err := s.admit(ctx, holder.Tenant); err != nil {
		return false, err
	}
	if err := s.requireWaitRoom(ctx, holder, wait); err != nil {
		return false, err
	}

	var place jobinfo.Place
	var remaining *time.Duration
	write := func(tx *pg.BundleTx, held *leasework.Held) error {
		place = held.Place
		store.QueueSuspend(tx, held, holder.Key, wait, &remaining)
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

func (s *Service) withLease(ctx context.Context, holder Holder, call leasework.Call) error {
	call.Tenant, call.Lease, call.Job = holder.Tenant, holder.Lease, holder.Job
	err := s.env.Broker.WithLease(ctx, &call)
	switch {
	case errors.Is(err, leasework.ErrLeaseLost):
		return ErrLeaseLost
	case errors.Is(err, leasework.ErrRemoved):
		return errRemoved
	case errors.Is(err, leasework.ErrNoTask):
		return errNoTask
	case errors.As(err, new(*seal.KeyError)):
		return errNoKey(err)
	}
	return err
}
