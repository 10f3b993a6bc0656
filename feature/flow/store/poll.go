package store

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// Running is a job without a recorded outcome, and what its group has stored of it.
type Running struct {
	// Flow is the flow's Ref.
	Flow uuid.UUID
	// Position and Replays are those of the Job.
	Position, Replays int
	// Queue, Group and Partition are row IDs, and Offset completes the place. Queue is 0 if the group is gone, and
	// for a completed job.
	Queue, Group, Partition, Offset int64
	// GroupName is the group's name.
	GroupName string
	// PartitionExists is valid only without a State.
	PartitionExists bool
	// Reason is set if the group has lost the job unprocessed.
	Reason jobinfo.Reason
	// State is the last final state in the history, or empty.
	State jobinfo.State
	// Removed says that no attempt has led to the State.
	Removed bool
	// Members has a bit for each message of that history row.
	Members int64
	// Sealed says that Body is encrypted.
	Sealed bool
	// IsOmitted says that Body is nil because of its size.
	IsOmitted bool
	// Body is that row's.
	Body []byte
}

// Place returns where the job is.
func (r *Running) Place() jobinfo.Place {
	return jobinfo.Place{
		Queue: r.Queue, Group: r.Group, GroupName: r.GroupName, Partition: r.Partition, Offset: r.Offset,
	}
}

// FindRunning returns the running jobs of flows among the places. It omits bodies over maxBody bytes.
func FindRunning(ctx context.Context, db *pg.DB, places []jobinfo.Place, maxBody int) ([]*Running, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToAddrOfStructByPos[Running], sql("find_running"),
		column(places, func(p jobinfo.Place) int64 { return p.Group }),
		column(places, func(p jobinfo.Place) int64 { return p.Partition }),
		column(places, func(p jobinfo.Place) int64 { return p.Offset }), maxBody)
}

// Cursor names a group in a partition.
type Cursor struct {
	// Group and Partition are row IDs.
	Group, Partition int64
}

// Cursors returns up to limit of those that have jobs of flows.
func Cursors(ctx context.Context, db *pg.DB, limit int) ([]Cursor, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Cursor], sql("cursors"), limit)
}

// RunningCursors returns a page of those that have running jobs. The zero Cursor precedes the first. Unlike Cursors, it
// passes the jobs that have ended since a snapshot was taken.
func RunningCursors(ctx context.Context, db *pg.DB, after Cursor, limit int) ([]Cursor, error) {
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Cursor], sql("running_cursors"),
		after.Group, cmp.Or(after.Partition, math.MaxInt64), limit)
}

// Passed is the running jobs that a group has read in a partition, or never will.
type Passed struct {
	// Queue is 0 if the group is gone.
	Queue int64
	// GroupName is the group's name.
	GroupName string
	// Next is where the next search begins.
	Next int64
	// Offsets also has the replayed jobs before the search's beginning.
	Offsets []int64
}

// FindPassed returns a result for each cursor, from the offset at the same index on.
func FindPassed(ctx context.Context, db *pg.DB, cursors []Cursor, from []int64) ([]Passed, error) {
	const limit = 10_000
	return pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[Passed], sql("find_passed"),
		column(cursors, func(c Cursor) int64 { return c.Group }),
		column(cursors, func(c Cursor) int64 { return c.Partition }), from, limit, int64(math.MaxInt64))
}

// Ready returns the flows that became ready, or were blocked, from a time on, oldest first. It also returns the
// database's time.
func Ready(
	ctx context.Context, db *pg.DB, blocked bool, since time.Time, limit int,
) (flows []*Flow, now time.Time, err error) {
	query := sql("ready")
	if blocked {
		query = sql("blocked")
	}
	flows, err = pg.ReadIndexed(ctx, db, scanFlow, query, since, limit)
	if err != nil {
		return nil, now, err
	}
	now, err = pg.ReadValue[time.Time](ctx, db, sql("now"))
	return flows, now, err
}
