package job

import (
	"context"
	"errors"
	"net/http"

	"waggle/feature"
	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// This file has what the packages task and flow need to know of jobs.

// ErrNotOwned refuses a change by a caller who may change only its own jobs.
var ErrNotOwned = feature.Refuse(http.StatusForbidden, "not_owned",
	"with the produce grant, only the subject that submitted a task or flow may cancel or debounce it; "+
		"use that subject's credential, or the manage grant")

// Invalid refuses a request of tasks or flows. The text names the field.
func Invalid(format string, args ...any) error {
	return feature.Refuse(http.StatusBadRequest, "invalid_request", format, args...)
}

// Unfinished reports whether a job can still run without a seek or a replay. The name must have the MessageID of a push
// whose place is recorded. The context must be bound to a history.
func (s *Service) Unfinished(ctx context.Context, name Name) (bool, error) {
	standing, err := s.InspectRecorded(ctx, name, name.timerKey())
	return !standing.State.Final(), err
}

// InspectRecorded finds a job by its timer or its recorded place. One that has neither is reported as settled. The name
// and the context are as for Unfinished. timerKey is that of the timer which sends the job.
func (s *Service) InspectRecorded(ctx context.Context, name Name, timerKey string) (jobinfo.Standing, error) {
	gone := jobinfo.Standing{State: jobinfo.Settled}
	scope, err := store.FindScope(ctx, s.env.DB, name.Tenant, name.Queue, name.Group, timerKey)
	if err != nil {
		return gone, err
	}
	if scope.TimerID != nil && *scope.TimerID == name.MessageID {
		return *pendingTimer(scope, timerKey).timer, nil
	}

	record, err := store.FindDeferred(ctx, s.env.DB, name.Tenant, name.Queue, timerKey, name.MessageID)
	if err != nil || record.Ending != store.Stored || !pg.TracksMessages(scope.Group) {
		return gone, err
	}

	job := inScope(name, scope)
	job.Partition, job.Offset = record.Partition, record.Offset
	standing, err := s.inspect(ctx, job)
	if errors.Is(err, ErrNoGroup) || errors.Is(err, ErrNoMessage) {
		return gone, nil
	}
	if job.compacted && standing.State == jobinfo.Unread {
		job.partitionName = name.Partition
		standing = s.inspectCompacted(ctx, name, job)
	}
	return standing, err
}

// CancelOwn is Cancel for a caller who may cancel only the jobs of tasks that its subject has sent.
func (s *Service) CancelOwn(ctx context.Context, name Name, subject string) (jobinfo.State, error) {
	if subject == "" || name.Group != taskinfo.Group {
		return "", ErrNotOwned
	}
	return s.cancel(ctx, name, subject)
}

// errMoved says that a timer has fired or been replaced since it was found.
var errMoved = errors.New("the timer has changed")

// checkOwner accepts a job that has ended as a timer, because cancelling that changes nothing.
func (s *Service) checkOwner(ctx context.Context, name Name, job located, subject string) error {
	if job.timer != nil && job.timerID == nil {
		return nil
	}

	var isOwn bool
	err := s.readMessage(ctx, name, job, func(message Message) {
		isOwn = message.ProducerSub == subject && taskinfo.TaskOf(message.Metadata.Headers()) != ""
	})
	if err == nil && !isOwn {
		return ErrNotOwned
	}
	return err
}
