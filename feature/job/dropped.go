package job

import (
	"context"
	"errors"
	"time"

	"waggle/feature/job/store"
	"waggle/internal/domain/jobinfo"
)

// compactionPoll is how often a wait reads the message of an unread job on a compacted queue, and for how long at most.
const compactionPoll = 2 * time.Second

// addReason tells a job that its group has lost from one that it has settled. An outcome in the history prevails.
func (s *Service) addReason(ctx context.Context, job jobinfo.Place, status *Status) (err error) {
	if status.Reason != "" || status.State != jobinfo.Settled && status.State != jobinfo.Dropped {
		return nil
	}

	status.Reason, err = store.FindDropped(ctx, s.env.DB, job)
	if status.Reason != "" {
		status.State = jobinfo.Dropped
	}
	return err
}

// inspectCompacted checks whether compaction has removed an unread job, which its group records only on reaching it.
// If the message cannot be read, as without its encryption key, the job stays unread.
func (s *Service) inspectCompacted(ctx context.Context, name Name, job located) jobinfo.Standing {
	ctx, cancel := context.WithTimeout(ctx, compactionPoll)
	defer cancel()

	fetched, release, err := s.fetch(ctx, name, job)
	if err != nil {
		return jobinfo.Standing{State: jobinfo.Unread}
	}
	defer release()

	if fetched.Problem == "" && fetched.Next > job.Offset && !holds(fetched, job.Offset) {
		return jobinfo.Standing{State: jobinfo.Dropped, Reason: jobinfo.ReasonCompacted}
	}
	return jobinfo.Standing{State: jobinfo.Unread}
}

// wasDeleted reports whether the inspection of a job has failed because its queue is gone.
func (s *Service) wasDeleted(ctx context.Context, job located, failure error) bool {
	if !errors.Is(failure, ErrNoGroup) && !errors.Is(failure, ErrNoMessage) {
		return false
	}
	_, err := s.partitionName(ctx, job.Place)
	return errors.Is(err, ErrDeleted)
}

// refuseWait replaces ErrNoGroup, after which clients keep waiting for a worker, if there is no job to wait for.
func (s *Service) refuseWait(ctx context.Context, name Name) error {
	scope, err := store.FindScope(ctx, s.env.DB, name.Tenant, name.Queue, name.Group, "")
	if err != nil {
		return err
	}
	if scope.Queue == 0 {
		return ErrNoMessage
	}
	return ErrNoGroup
}
