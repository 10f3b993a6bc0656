package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// changes returns the first parameters of every statement that writes jobs.
func changes(jobs []*Job, more ...any) []any {
	return append([]any{
		column(jobs, func(j *Job) [16]byte { return j.Flow }),
		column(jobs, func(j *Job) int32 { return int32(j.Position) }),
		column(jobs, func(j *Job) string { return string(j.State) }),
		column(jobs, func(j *Job) bool { return j.Sealed }),
		column(jobs, func(j *Job) []byte { return j.Body }),
	}, more...)
}

// placements returns changes, followed by the places.
func placements(jobs []*Job, more ...any) []any {
	columns := changes(jobs,
		column(jobs, func(j *Job) int64 { return j.Group }),
		column(jobs, func(j *Job) int64 { return j.Partition }),
		column(jobs, func(j *Job) int64 { return j.Offset }),
	)
	return append(columns, more...)
}

// EnableFlows makes a group's rounds record and report outcomes.
func EnableFlows(tx *pg.BundleTx, group int64) { tx.Queue(sql("enable_flows"), group) }

// Insert stores a flow with all its jobs. It returns ErrChanged if the ID is taken, or if one of the jobs' groups is
// gone. Their IDs must be sorted and distinct.
func Insert(ctx context.Context, tx *pg.BundleTx, f *Flow, jobs []*Job, groups []int64) error {
	tag, err := tx.Tx().Exec(ctx, sql("insert_flow"), f.Ref, f.Tenant, f.Bytes, f.Stage, f.Running, f.Continues, f.ID,
		f.Name, f.Owner, f.Queues, f.StageSizes, f.Singles, groups)
	if err != nil {
		return err
	}
	if tag.RowsAffected() == 0 {
		return ErrChanged
	}

	tx.Queue(sql("insert_jobs"), placements(jobs,
		column(jobs, func(j *Job) int32 { return int32(j.Stage) }),
		column(jobs, func(j *Job) string { return j.Queue }),
		column(jobs, func(j *Job) string { return j.GroupName }),
		column(jobs, func(j *Job) *string { return j.PartitionName }),
		column(jobs, func(j *Job) string { return j.Task }),
	)...)
	return nil
}

// MarkAwaited records that a job waits for the flow. It needs migration.Steps.
func MarkAwaited(tx *pg.BundleTx, flow uuid.UUID) { tx.Queue(sql("mark_awaited"), flow) }

// UnmarkAwaited reverses MarkAwaited.
func UnmarkAwaited(tx *pg.BundleTx, flows []uuid.UUID) {
	tx.Queue(sql("lock"), flows)
	tx.Queue(sql("unmark_awaited"), flows)
}

// Start moves flows to their next stages, whose jobs these are. It returns ErrChanged unless all are still ready at the
// stages that they were read with.
func Start(ctx context.Context, tx *pg.BundleTx, flows []*Flow, jobs []*Job) error {
	refs := refsOf(flows)
	stages := column(flows, func(f *Flow) int { return f.Stage })
	locked, err := tx.Tx().Exec(ctx, sql("lock_ready"), refs, stages)
	if err != nil {
		return err
	}
	if locked.RowsAffected() != int64(len(flows)) {
		return ErrChanged
	}

	next := column(flows, func(f *Flow) int { return f.StageAfter(f.Stage) })
	tx.Queue(sql("start"), placements(jobs, refs, next)...)
	return nil
}

// Record stores outcomes with the commit. It leaves out jobs that have ended or been replayed since they were
// read. The commit sets changed to the flows of the others.
func Record(tx *pg.BundleTx, outcomes []*Job, changed *[]*Flow) {
	arguments := changes(outcomes, column(outcomes, func(j *Job) int32 { return int32(j.Replays) }))
	tx.Queue(sql("lock"), arguments[0])
	tx.Batch().Queue(sql("record"), arguments...).Query(func(rows pgx.Rows) (err error) {
		*changed, err = pgx.CollectRows(rows, scanFlow)
		return err
	})
}

// Block stores why flows could not start, if they are still ready.
func Block(tx *pg.BundleTx, flows []*Flow, cause string) {
	tx.Queue(sql("lock"), refsOf(flows))
	tx.Queue(sql("block"), refsOf(flows), cause)
}

// Cancel marks a flow as cancelled. It reports false if the flow has completed.
func Cancel(ctx context.Context, db *pg.DB, flow uuid.UUID) (cancelled bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		before, err := pg.Collect(ctx, tx, pgx.RowTo[bool], sql("lock"), [][16]byte{flow})
		if len(before) == 0 {
			return err
		}

		tag, err := tx.Exec(ctx, sql("cancel"), [][16]byte{flow})
		audit.Count(tx, "flows", tag.RowsAffected())
		cancelled = before[0] || tag.RowsAffected() > 0
		return err
	})
	return cancelled, err
}

// CancelAll is Cancel for several flows, without a result.
func CancelAll(tx *pg.BundleTx, flows []*Flow) {
	tx.Queue(sql("lock"), refsOf(flows))
	tx.Queue(sql("cancel"), refsOf(flows))
}

// Expire deletes a batch of flows that ended a week ago, with their jobs.
func Expire(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire"), batch)
}
