package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// Find returns nil if the tenant has no such flow.
func Find(ctx context.Context, db *pg.DB, tenant uuid.UUID, id string) (*Flow, error) {
	found, err := pg.ReadIndexed(ctx, db, scanFlow, sql("find"), tenant, id)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// List returns the newest flows below a ref. With unfinished, it may leave out those that neither run nor have failed.
func List(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, unfinished bool, before uuid.UUID, limit int,
) ([]*Flow, error) {
	if unfinished {
		return pg.ReadIndexed(ctx, db, scanFlow, sql("list_unfinished"), tenant, before, limit)
	}
	return pg.ReadIndexed(ctx, db, scanFlow, sql("list"), tenant, before, limit)
}

// NotRunning returns those of the flows that have ended, failed or expired.
func NotRunning(ctx context.Context, db *pg.DB, flows []uuid.UUID) ([]uuid.UUID, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowTo[uuid.UUID], sql("not_running"), flows)
}

// CountRunning counts a tenant's flows that have not ended.
func CountRunning(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count_running"), tenant)
}

// MostFlows returns an upper bound for the running flows of all tenants, from the size of an index.
func MostFlows(ctx context.Context, db *pg.DB) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("most_flows"))
}

// StageCount summarizes the jobs of a stage.
type StageCount struct {
	// Stage is its number.
	Stage int
	// Running, Completed, Failed and Cancelled count jobs. Failed includes the cancelled ones.
	Running, Completed, Failed, Cancelled int
	// FirstRunning and FirstFailed are positions, or nil.
	FirstRunning, FirstFailed *int
	// Tasks has up to five names.
	Tasks []string
}

// CountStages leaves out empty stages.
func CountStages(ctx context.Context, db *pg.DB, flow uuid.UUID) ([]StageCount, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[StageCount], sql("count_stages"), flow)
}

// Selection is jobs of one flow.
type Selection struct {
	// Flow is its Ref.
	Flow uuid.UUID
	// First and End are a range of positions.
	First, End int
	// States is nil for all.
	States []string
	// Limit bounds the jobs. Those that follow MaxBytes of bodies have none.
	Limit, MaxBytes int
	// OmitsLarge leaves out the large bodies of completed jobs. That of a failure is needed for its error.
	OmitsLarge bool
}

// Listed is a job with the name of the partition that holds it, and without a waiting message.
type Listed struct {
	Job
	// QueueID is 0 unless that partition exists.
	QueueID int64
	// IsOmitted says that Selection.OmitsLarge has left out the body.
	IsOmitted bool
}

// Place returns where the job is.
func (l *Listed) Place() jobinfo.Place {
	return jobinfo.Place{
		Queue: l.QueueID, Group: l.Group, GroupName: l.GroupName, Partition: l.Partition, Offset: l.Offset,
	}
}

// ListJobs returns jobs by position.
func ListJobs(ctx context.Context, db *pg.DB, s Selection) ([]*Listed, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToAddrOfStructByPos[Listed], sql("list_jobs"),
		s.Flow, s.First, s.End, s.States, s.Limit, s.MaxBytes, s.OmitsLarge, jobinfo.LargeBodyBytes)
}

// RunningJob is where a job of a flow runs.
type RunningJob struct {
	// Flow is the flow's Ref.
	Flow uuid.UUID
	jobinfo.Place
}

// RunningJobs returns those of the flows, except the jobs whose partitions are gone.
func RunningJobs(ctx context.Context, db *pg.DB, flows []*Flow) ([]RunningJob, error) {
	scan := func(row pgx.CollectableRow) (j RunningJob, err error) {
		err = row.Scan(&j.Flow, &j.Queue, &j.Group, &j.Partition, &j.GroupName, &j.Offset)
		return j, err
	}
	return pg.ReadIndexed(ctx, db, scan, sql("running_jobs"), refsOf(flows))
}

// NextJobs returns the jobs of the flows' next stages, in order.
func NextJobs(ctx context.Context, db *pg.DB, flows []*Flow) ([]*Job, error) {
	firsts, ends := make([]int, len(flows)), make([]int, len(flows))
	for i, f := range flows {
		firsts[i], ends[i] = f.Positions(f.StageAfter(f.Stage))
	}
	return pg.ReadIndexed(ctx, db, pgx.RowToAddrOfStructByPos[Job], sql("next_jobs"), refsOf(flows), firsts, ends)
}

// GroupName names a consumer group.
type GroupName struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Group are names.
	Queue, Group string
}

// Target is what a GroupName stands for.
type Target struct {
	// Queue and Group are row IDs, or 0. A group counts only with key or message delivery.
	Queue, Group int64
	// HasFlows says that EnableFlows has run.
	HasFlows bool
}

// FindTargets returns one for each name.
func FindTargets(ctx context.Context, db *pg.DB, names []GroupName) ([]Target, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Target], sql("find_targets"),
		column(names, func(n GroupName) [16]byte { return n.Tenant }),
		column(names, func(n GroupName) string { return n.Queue }),
		column(names, func(n GroupName) string { return n.Group }))
}

// IsAwaited reports whether a job waits for the flow. It needs migration.Steps.
func IsAwaited(ctx context.Context, db *pg.DB, flow uuid.UUID) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("is_awaited"), flow)
}
