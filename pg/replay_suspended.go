package pg

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
)

// A suspended job is a replay too, and becomes a dead letter in the same way. But a queue can have millions.

// suspendedBatch is how many of them one transaction of returnManySuspended takes.
const suspendedBatch = 5000

// recordReturnedJobs precedes the return of the replays that returnReplays selects.
func recordReturnedJobs(ctx context.Context, tx pgx.Tx, selection []any) error {
	if canExist, err := suspendedCanExist(ctx, tx); err != nil || !canExist {
		return err
	}

	ids, err := collect(ctx, tx, "replay_pick_jobs", pgx.RowTo[int64], selection...)
	if len(ids) > 0 {
		_, err = tx.Exec(ctx, statement("replay_end_suspended"), ids)
	}
	return err
}

// suspendedCanExist asks the catalog, because the cached schema version may be older than a peer's first suspended job.
func suspendedCanExist(ctx context.Context, tx pgx.Tx) (canExist bool, err error) {
	err = tx.QueryRow(ctx, statement("replay_steps_exist")).Scan(&canExist)
	return canExist, err
}

// forgetReread follows a seek of an app's group. A job that the group will read again continues from the log, with its
// steps. Its replay, or the dead letter that an earlier seek has made of that, would be a second job.
func forgetReread(ctx context.Context, tx pgx.Tx, queue, group int64, partitions nameRange) error {
	if canExist, err := suspendedCanExist(ctx, tx); err != nil || !canExist {
		return err
	}

	scan := func(row pgx.CollectableRow) (ReplayLetter, error) {
		job := ReplayLetter{Group: taskinfo.Group}
		err := row.Scan(&job.Partition, &job.Offset)
		return job, err
	}
	ofFlows, err := collect(ctx, tx, "replay_reread", scan,
		queue, group, partitions.from, partitions.inclusive, partitions.to, []byte(jobinfo.SuspendedCause))
	if len(ofFlows) == 0 {
		return err
	}
	return resumeFlows(ctx, tx, queue, ofFlows, nil, nil)
}

// suspendedScope selects suspended jobs. The zero value selects all.
type suspendedScope struct {
	// partition is nil for all.
	partition *string
	// sinceTime and sinceOffset, if set, spare the jobs that the log has from there on.
	sinceTime   *time.Time
	sinceOffset *int64
}

// skipped selects the suspended jobs that the group will not read again.
func (s *Seek) skipped() suspendedScope {
	scope := suspendedScope{partition: s.Partition, sinceOffset: s.Offset}
	if s.Offset == nil && !s.ToEnd {
		scope.sinceTime = &s.At
	}
	return scope
}

// suspendedJob is a row of replay_pick_suspended.sql.
type suspendedJob struct {
	WakesAt  time.Time
	ID       int64
	Selected bool
}

// holdFunc locks a queue, and returns its row ID.
type holdFunc func(tx pgx.Tx) (queue int64, _ error)

// returnManySuspended turns a group's suspended jobs into dead letters. It takes only full batches, each in its own
// transaction, and leaves the rest to returnReplays. What it has done stays after an error.
func (d *DB) returnManySuspended(ctx context.Context, hold holdFunc, group string, scope suspendedScope) error {
	if group != taskinfo.Group || !d.HasStep(migration.Steps) {
		return nil
	}

	for after := (suspendedJob{}); ; {
		var jobs []suspendedJob
		err := d.write(ctx, func(tx pgx.Tx) error {
			queue, err := hold(tx)
			if err == nil {
				jobs, err = returnSuspendedBatch(ctx, tx, queue, after, scope)
			}
			return err
		})
		if err != nil || len(jobs) < suspendedBatch {
			return err
		}
		after = jobs[len(jobs)-1]
	}
}

// returnSuspendedBatch returns the jobs that it has read.
func returnSuspendedBatch(
	ctx context.Context, tx pgx.Tx, queue int64, after suspendedJob, scope suspendedScope,
) ([]suspendedJob, error) {
	groups, err := collect(ctx, tx, "replay_lock_suspends", pgx.RowTo[int64], queue)
	if len(groups) == 0 {
		return nil, err
	}
	scan := pgx.RowToStructByPos[suspendedJob]
	jobs, err := collect(ctx, tx, "replay_pick_suspended", scan,
		queue, after.WakesAt, after.ID, suspendedBatch, scope.partition, scope.sinceTime, scope.sinceOffset)
	if len(jobs) < suspendedBatch {
		return jobs, err
	}

	var ids []int64
	for _, job := range jobs {
		if job.Selected {
			ids = append(ids, job.ID)
		}
	}
	for _, step := range []statementName{"replay_end_suspended", "replay_bury_suspended"} {
		if _, err := tx.Exec(ctx, statement(step), ids); err != nil {
			return nil, err
		}
	}
	return jobs, nil
}

// EnableUndos makes the group tasks of a queue look for the undos of its jobs, and lets it suspend them. A group that
// is created later calls it again. It needs migration.Workflows.
func EnableUndos(batch *pgx.Batch, queue int64) {
	batch.Queue(statement("replay_note_undos"), queue)
	batch.Queue(statement("replay_enable_undos"), queue)
}
