package step

import (
	"context"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/segment"
	"waggle/feature"
	"waggle/feature/step/store"
	"waggle/internal/domain/copyinfo"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/pg/leasework"
)

// This file has the source's side of `waggle copy`. Its caller checks the schema and the inspect grant for the queue,
// and bounds the time. Each list ends with a result whose rows or next position are empty.

// stepOverhead is about what a step takes in a page, apart from its value.
const stepOverhead = 512

// ExportReplays returns the next replays of the queue's group tasks, by partition name and offset.
func (s *Service) ExportReplays(
	ctx context.Context, tenant uuid.UUID, queue, partition string, after int64,
) ([]copyinfo.Replay, error) {
	return store.ListReplays(ctx, s.env.DB, tenant, queue, partition, after, copyinfo.PageRows)
}

// ExportMessages returns the next messages of a partition's suspended and woken jobs in a range of offsets.
func (s *Service) ExportMessages(
	ctx context.Context, tenant uuid.UUID, queue, partition string, from, before int64,
) (offsets []int64, messages []broker.Message, _ error) {
	rows, err := store.ReadMessages(ctx, s.env.DB, tenant, queue, partition, from, before)
	if err != nil {
		return nil, nil, err
	}

	bytes := 0
	for i := 0; i < len(rows) && bytes < copyinfo.PageBytes; i++ { // an encrypted payload is compressed
		row := &rows[i]
		var opener segment.Opener
		if row.Sealed {
			opener = s.env.Keys.DeadLetter(row.Queue, row.Partition, row.Offset, taskinfo.Group)
		}
		metadata, payload, err := segment.DecodeLetter(row.Payload, opener)
		if err != nil {
			return nil, nil, errNoKey(err)
		}

		bytes += len(payload)
		offsets = append(offsets, row.Offset)
		messages = append(messages, broker.Message{
			ID: row.ID, TransactionID: row.TransactionID, CreatedAt: row.PushedAt, Payload: payload, Metadata: metadata,
		})
	}
	return offsets, messages, nil
}

// ExportSteps returns the steps of those among the queue's next jobs that may be unfinished.
func (s *Service) ExportSteps(
	ctx context.Context, tenant uuid.UUID, queue string, after uuid.UUID,
) (jobs []copyinfo.JobSteps, next uuid.UUID, _ error) {
	listed, err := store.ListStepped(ctx, s.env.DB, tenant, queue, after, copyinfo.PageRows)
	if err != nil {
		return nil, uuid.Nil, err
	}

	var keys []uuid.UUID
	places := map[uuid.UUID]*store.Stepped{}
	bytes := 0
	for i := 0; i < len(listed) && bytes < copyinfo.PageBytes; i++ {
		job := &listed[i]
		next = job.Key
		if job.MayRun && job.Bytes > maxReadBytes {
			return nil, uuid.Nil, errTooLargeToCopy(job.Key)
		}
		if job.MayRun {
			keys = append(keys, job.Key)
			places[job.Key] = job
			bytes += job.Bytes + job.Steps*stepOverhead
		}
	}
	if len(keys) == 0 {
		return nil, next, nil
	}

	rows, err := store.ReadStepsOf(ctx, s.env.DB, listed[0].Queue, keys)
	if err != nil {
		return nil, uuid.Nil, err
	}

	rowsOf := map[uuid.UUID][]store.OrderedStep{}
	for i := range rows {
		rowsOf[rows[i].Job] = append(rowsOf[rows[i].Job], rows[i])
	}

	app, _ := taskinfo.AppOf(queue)
	for _, key := range keys {
		job, err := s.exportJob(store.App{Tenant: tenant, Name: app}, places[key], rowsOf[key])
		if err != nil {
			return nil, uuid.Nil, err
		}
		jobs = append(jobs, job)
	}
	return jobs, next, nil
}

func errTooLargeToCopy(job uuid.UUID) error {
	return feature.Refuse(http.StatusConflict, "step_limit",
		"the steps of job %s exceed %d MiB, so it cannot continue; let it end, and copy again", job, maxReadBytes>>20)
}

// exportJob takes the rows of one job by name, so those of its undos come first.
func (s *Service) exportJob(app store.App, place *store.Stepped, rows []store.OrderedStep) (copyinfo.JobSteps, error) {
	job := copyinfo.JobSteps{Key: place.Key, Partition: place.Partition, Offset: place.Offset, Steps: []copyinfo.Step{}}
	hasUndo := map[string]bool{}
	for i := range rows {
		row := &rows[i]
		switch row.Kind {
		case leasework.KindMark:
			job.IsUndoing = true
		case stepinfo.KindUndo:
			hasUndo[strings.TrimPrefix(row.Name, leasework.UndoPrefix)] = row.State != stepinfo.Completed
		default:
			step, err := s.decode(owner{app: app, queue: place.Queue, job: place.Key}, &row.Step)
			if err != nil {
				return job, err
			}
			job.Steps = append(job.Steps, copiedStep(row, &step, hasUndo[row.Name]))
		}
	}
	return job, nil
}

// copiedStep takes a row and its decoded form.
func copiedStep(row *store.OrderedStep, step *stepinfo.Step, hasUndo bool) copyinfo.Step {
	copied := copyinfo.Step{
		Value: copyinfo.Value{Text: step.Value, Encrypted: row.Sealed},
		Name:  step.Name, Kind: step.Kind, State: step.State, Ordinal: row.Ordinal, HasUndo: hasUndo,
		StartedAt: step.StartedAt, DueAt: step.DueAt, Flow: step.Flow, Signal: step.Signal, Topics: step.Topics,
	}
	if row.EndedAt != nil {
		copied.EndedAt = row.EndedAt.UTC()
	}
	return copied
}

// ExportSignals returns an app's next signals by name. It needs the inspect grant for all queues of the app, unless
// there are none.
func (s *Service) ExportSignals(ctx context.Context, tenant uuid.UUID, app, after string) ([]copyinfo.Signal, error) {
	rows, err := store.ListSignals(ctx, s.env.DB, store.App{Tenant: tenant, Name: app}, after)
	if len(rows) == 0 {
		return nil, err
	}
	if err := requireForApp(ctx, app, grant.ToInspect); err != nil {
		return nil, err
	}

	signals := make([]copyinfo.Signal, len(rows))
	for i, row := range rows {
		wait := &store.Step{Name: row.Name, Kind: stepinfo.KindSignal, Sealed: row.Sealed, Body: row.Body}
		decoded, err := s.decode(owner{app: store.App{Tenant: tenant, Name: app}}, wait)
		if err != nil {
			return nil, err
		}
		signals[i] = copyinfo.Signal{
			Value: copyinfo.Value{Text: decoded.Value, Encrypted: row.Sealed},
			Name:  row.Name, Request: row.Request, StoredAt: row.StoredAt.UTC(),
		}
	}
	return signals, nil
}

func requireForApp(ctx context.Context, app string, need func(queue string) grant.Need) error {
	for _, queue := range queuesOf(app) {
		if err := grant.Require(ctx, need(queue)); err != nil {
			return err
		}
	}
	return nil
}
