package manage

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage/store"
	"waggle/broker/segment"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/stepinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
)

// A replay with Restart deletes the steps of its jobs in its own transaction, so that no worker receives a job with
// some of them. Only the dead letters of the group tasks have steps. That of another group leaves them alone: the same
// message may be a job that is still running.

// maxRestartBatch bounds the jobs of one transaction. Each can have 1,000 steps, and the group waits meanwhile.
const maxRestartBatch = 50

// restart is the deletion of the steps of some dead letters' jobs.
type restart struct {
	// queues are the row IDs of those whose steps are deleted.
	queues []int64
	// jobs has the idempotency key for each dead letter's ID.
	jobs map[int64]uuid.UUID
	// hasMessages says that the database has the tables of messages to jobs.
	hasMessages bool
}

// checkRestart refuses a restart until the database has the tables of steps.
func (svc *Service) checkRestart(ctx context.Context, isRestart bool) error {
	if !isRestart {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()
	return contract.MarkUnreachable(svc.db.RequireStep(ctx, migration.Steps))
}

// planRestart takes the metadata of each dead letter by its ID.
func (svc *Service) planRestart(
	ctx context.Context, queue int64, letters map[int64]segment.Metadata,
) (*restart, error) {
	identities, err := store.LetterIdentities(ctx, svc.db, slices.Collect(maps.Keys(letters)))
	if err != nil {
		return nil, contract.ReadFailure(err)
	}

	plan := &restart{queues: []int64{queue}, jobs: map[int64]uuid.UUID{}}
	plan.hasMessages = svc.db.HasStep(migration.Workflows)
	for _, letter := range identities {
		_, header := takeHeader(letters[letter.ID], jobinfo.FirstIDHeader)
		key := jobinfo.FirstID(letter.MessageID.String(), letter.TransactionID, header)
		plan.jobs[letter.ID] = stepinfo.JobKey(key)
	}
	return plan, nil
}

// planCopyRestart is planRestart for a replay with the scope queue. It returns nil if there are no steps to delete.
// The job may have been in the target queue before, so that loses its steps too.
func (svc *Service) planCopyRestart(
	ctx context.Context, r *ReplayRequest, letter *pg.ListedDeadLetter, metadata segment.Metadata,
) (*restart, error) {
	if !r.Restart || letter.Group != taskinfo.Group {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, svc.timing.Database)
	defer cancel()

	plan, err := svc.planRestart(ctx, letter.QueueID, map[int64]segment.Metadata{letter.ID: metadata})
	if err != nil || r.Queue == nil {
		return plan, err
	}

	targets, err := svc.db.FindQueues(ctx, []pg.QueueName{{Tenant: r.Tenant, Name: *r.Queue}})
	if err != nil {
		return nil, contract.ReadFailure(err)
	}
	for i := range targets {
		plan.queues = append(plan.queues, targets[i].ID)
	}
	return plan, nil
}

// beforeCopy runs in a replay with the scope queue, before that takes the dead letter. A nil restart does nothing.
func (r *restart) beforeCopy(ctx context.Context, tx pg.Tx, letter int64) error {
	if r == nil {
		return nil
	}
	if err := store.LockTaskGroups(ctx, tx, r.queues); err != nil {
		return err
	}
	return r.forgetSteps(ctx, tx, []int64{letter})
}

func (r *restart) forgetSteps(ctx context.Context, tx pg.Tx, letters []int64) error {
	var ofJobs []int64
	var jobs []uuid.UUID
	for _, letter := range letters {
		if job, found := r.jobs[letter]; found {
			ofJobs = append(ofJobs, letter)
			jobs = append(jobs, job)
		}
	}
	if len(jobs) == 0 {
		return nil
	}
	if err := store.ForgetSteps(ctx, tx, r.queues, ofJobs, jobs); err != nil || !r.hasMessages {
		return err
	}
	return store.ForgetMessages(ctx, tx, r.queues, ofJobs, jobs)
}

// noteRestart adds a restart to the audit entry of its replay.
func noteRestart(change audit.Change, isRestart bool) audit.Change {
	if isRestart {
		change.Details["restart"] = true
	}
	return change
}
