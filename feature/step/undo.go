package step

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/feature"
	"waggle/feature/job"
	"waggle/feature/step/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/pg/leasework"
)

// The refusals of a worker that is wrong about whether its job is undoing.
var (
	ErrUndoing = feature.Refuse(http.StatusConflict, "job_undoing",
		"the job has failed or has been cancelled, and its steps must be undone; "+
			"read them with GET /api/v1/tasks/undo, or upgrade the worker's SDK")
	ErrNotUndoing = feature.Refuse(http.StatusConflict, "not_undoing",
		"the job is not being undone; read its steps with GET /api/v1/tasks/steps")
)

// ReadUndoing is Read for a job that is undoing.
func (s *Service) ReadUndoing(
	ctx context.Context, tenant uuid.UUID, queue string, key uuid.UUID,
) (stepinfo.Undoing, error) {
	return s.readLarge(ctx, reading{tenant: tenant, queue: queue, key: key, undoing: true})
}

// StoreUndo stores that a step has been undone, which took the given time. It returns how many undos are left. With
// none, the job has ended.
func (s *Service) StoreUndo(ctx context.Context, holder Holder, name string, ran time.Duration) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := s.admitWorker(ctx, holder.Tenant, true); err != nil {
		return 0, err
	}

	undone := &leasework.Undone{Job: holder.Key, Step: name, Duration: ran}
	err := s.withLease(ctx, holder, leasework.Call{Undone: undone})
	if errors.Is(err, leasework.ErrNoUndo) {
		return 0, job.Invalid("the job has no step %q with an undo; send a name from the list undos", name)
	}
	if err != nil {
		return 0, err
	}

	s.events.WithLabelValues("undone").Inc()
	return undone.Pending, nil
}

// isOfUndo reports whether rows of the kind are hidden from handlers.
func isOfUndo(kind stepinfo.Kind) bool {
	return kind == stepinfo.KindUndo || kind == leasework.KindMark
}

// readUndos returns all but the steps of a job, and refuses one that is not as the reader expects.
func readUndos(rows []store.QueueStep, expectsUndoing bool) (undoing stepinfo.Undoing, _ error) {
	mark := slices.IndexFunc(rows, func(row store.QueueStep) bool { return row.Kind == leasework.KindMark })
	switch {
	case mark < 0 && expectsUndoing:
		return undoing, ErrNotUndoing
	case mark < 0:
		return undoing, nil
	case !expectsUndoing:
		return undoing, ErrUndoing
	}

	undoing.Cancelled = jobinfo.State(rows[mark].State) == jobinfo.Cancelled
	undoing.Undos = []string{}
	for _, row := range slices.Backward(rows) {
		if row.Kind == stepinfo.KindUndo && row.State == stepinfo.Waiting {
			undoing.Undos = append(undoing.Undos, strings.TrimPrefix(row.Name, leasework.UndoPrefix))
		}
	}
	return undoing, nil
}

// showUndos turns the rows of a job into its timeline. The undos come last, in the order in which they run. Those that
// wait are shown only while the job is undoing.
func showUndos(rows []stepinfo.Step) []stepinfo.Step {
	mark := slices.IndexFunc(rows, func(row stepinfo.Step) bool { return row.Kind == leasework.KindMark })

	var ended, waiting []stepinfo.Step
	for _, row := range slices.Backward(rows) {
		row.Name = strings.TrimPrefix(row.Name, leasework.UndoPrefix)
		switch {
		case row.Kind != stepinfo.KindUndo:
		case row.State != stepinfo.Waiting:
			ended = append(ended, row)
		case mark >= 0:
			row.StartedAt = rows[mark].StartedAt
			waiting = append(waiting, row)
		}
	}
	slices.SortStableFunc(ended, func(a, b stepinfo.Step) int { return a.EndedAt.Compare(b.EndedAt) })

	steps := slices.DeleteFunc(rows, func(row stepinfo.Step) bool { return isOfUndo(row.Kind) })
	return slices.Concat(steps, ended, waiting)
}
