package step

import (
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"

	"waggle/feature/job"
	"waggle/feature/step/store"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// maxShownBytes is the size limit of a value in a status, and sealedMargin more than encryption adds to it.
const maxShownBytes, sealedMargin = 4 << 10, 512

// maxReadBytes bounds the values that Read loads. It exceeds the limit of a job, because a wait that has begun gets its
// value in any case.
const maxReadBytes = job.MaxLargeBytes

// smallReadBytes of values can be read without job.Service.ReserveLarge.
const smallReadBytes = 1 << 20

// largeError says that a job's values have more bytes than a read may load.
type largeError struct{ bytes int64 }

// Error implements error.
func (e *largeError) Error() string { return fmt.Sprintf("the job's steps have %d bytes", e.bytes) }

// Read returns the steps and waits of the job with the idempotency key, in order. Large values count towards a limit
// of this broker until the context ends, so that must be the request's.
func (s *Service) Read(ctx context.Context, tenant uuid.UUID, queue string, key uuid.UUID) ([]stepinfo.Step, error) {
	stored, err := s.readLarge(ctx, reading{tenant: tenant, queue: queue, key: key})
	return stored.Steps, err
}

// reading is a worker's read of a job.
type reading struct {
	tenant uuid.UUID
	queue  string
	key    uuid.UUID
	// undoing says that the job must be undoing. Otherwise it must not be.
	undoing bool
}

func (s *Service) readLarge(ctx context.Context, r reading) (stepinfo.Undoing, error) {
	stored, err := s.read(ctx, r, smallReadBytes)
	large, isLarge := errors.AsType[*largeError](err)
	if !isLarge {
		return stored, err
	}

	if err := s.jobs.ReserveLarge(ctx, min(large.bytes, maxReadBytes)); err != nil {
		return stepinfo.Undoing{}, err
	}
	stored, err = s.read(ctx, r, maxReadBytes)
	if errors.As(err, &large) {
		return stepinfo.Undoing{}, ErrLimit
	}
	return stored, err
}

// ReadSmall is Read that fails if the job's values exceed 1 MiB.
func (s *Service) ReadSmall(
	ctx context.Context, tenant uuid.UUID, queue string, key uuid.UUID,
) ([]stepinfo.Step, error) {
	stored, err := s.read(ctx, reading{tenant: tenant, queue: queue, key: key}, smallReadBytes)
	return stored.Steps, err
}

// read sets only Steps unless the job is undoing.
func (s *Service) read(ctx context.Context, r reading, maxBytes int) (stored stepinfo.Undoing, _ error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), requestTimeout)
	defer cancel()

	app, err := grantedApp(ctx, r.queue)
	if err != nil {
		return stored, err
	}
	if err := s.admitWorker(ctx, r.tenant, r.undoing); err != nil {
		return stored, err
	}
	rows, err := store.Read(ctx, s.env.DB, r.tenant, r.queue, r.key, maxBytes)
	if err != nil {
		return stored, err
	}

	if stored, err = readUndos(rows, r.undoing); err != nil {
		return stored, err
	}
	if len(rows) > 0 && rows[0].Body == nil {
		return stored, &largeError{bytes: rows[0].JobBytes}
	}

	stored.Steps = make([]stepinfo.Step, 0, len(rows))
	for i := range rows {
		if isOfUndo(rows[i].Kind) {
			continue
		}
		of := owner{app: store.App{Tenant: r.tenant, Name: app}, queue: rows[i].Queue, job: r.key}
		step, err := s.decode(of, &rows[i].Step)
		if err != nil {
			return stepinfo.Undoing{}, err
		}
		stored.Steps = append(stored.Steps, step)
	}
	return stored, nil
}

func grantedApp(ctx context.Context, queue string) (string, error) {
	app, isOfApp := taskinfo.AppOf(queue)
	if !isOfApp {
		return "", errNoTask
	}
	return app, grant.Require(ctx, grant.ToConsume(queue, taskinfo.Group))
}

// WithoutSteps reports for each queue and idempotency key whether Read would succeed and return nothing. That is so
// for most jobs, and takes one statement for all.
func (s *Service) WithoutSteps(
	ctx context.Context, tenant uuid.UUID, queues []string, keys []uuid.UUID,
) ([]bool, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := s.admit(ctx, tenant); err != nil {
		return nil, err
	}
	have, err := store.HaveSteps(ctx, s.env.DB, tenant, queues, keys)
	if err != nil {
		return nil, err
	}

	without := make([]bool, len(queues))
	for i, queue := range queues {
		_, refusal := grantedApp(ctx, queue)
		without[i] = refusal == nil && !have[i]
	}
	return without, nil
}

// Timeline returns the steps and waits that a status shows of the job at a place. It checks no grant.
func (s *Service) Timeline(ctx context.Context, name job.Name, place jobinfo.Place) ([]stepinfo.Step, error) {
	app, isOfApp := taskinfo.AppOf(name.Queue)
	if !isOfApp || name.Group != taskinfo.Group || !s.env.DB.HasStep(migration.Steps) {
		return nil, nil
	}
	rows, err := store.ReadAt(ctx, s.env.DB, place, maxShownBytes+sealedMargin)
	if err != nil {
		return nil, err
	}

	var steps []stepinfo.Step
	for i := range rows {

		of := owner{app: store.App{Tenant: name.Tenant, Name: app}, queue: place.Queue, job: rows[i].Job}
		step, err := s.decode(of, &rows[i].Step)
		if err != nil || rows[i].Body == nil || len(step.Value) > maxShownBytes {
			step.Value, step.ValueOmitted = nil, true
		}
		steps = append(steps, step)
	}
	return showUndos(steps), nil
}
