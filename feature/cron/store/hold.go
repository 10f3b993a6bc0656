package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/pg"
)

// Hold says what the broker has put off of a schedule. It is empty before migration.DeclaredSchedules.
type Hold struct {
	// Owed is the oldest tick that has been put off, or nil. While that is due, NextAt is the time of the next attempt.
	Owed *time.Time
	// Reason says why the broker has paused the schedule. It is empty for an operator's pause.
	Reason PauseReason
}

// PauseReason is stored, so its values never change.
type PauseReason string

// The reasons for which the broker pauses the schedule of a task.
const (
	// CronRemoved says that live workers run the task, but none declares its schedule.
	CronRemoved PauseReason = "cron_removed"
	// NoWorker says that the app has live workers, but none for the task.
	NoWorker PauseReason = "no_worker"
)

// Explain returns the reason for a user, or nothing if there is none.
func (r PauseReason) Explain() string {
	switch r {
	case CronRemoved:
		return "no live worker declares it: the workers run its task without a schedule"
	case NoWorker:
		return "no live worker declares it or runs its task"
	default:
		return string(r)
	}
}

// ReadHolds fills in Hold without a lock.
func ReadHolds(ctx context.Context, db *pg.DB, schedules []*Schedule) error {
	if len(schedules) == 0 || !db.HasStep(migration.DeclaredSchedules) {
		return nil
	}

	tenants, names := keysOf(schedules)
	rows, err := pg.Read(ctx, db, pgx.RowToStructByPos[remembered], sql("fired"), tenants, names)
	for _, row := range rows {
		schedules[row.Index].Hold = row.Hold
	}
	return err
}

// HasSuspended reports whether the queues have a suspended or woken job of a task whose transaction ID has the prefix,
// which must be that of a schedule's ticks. It needs migration.DeclaredSchedules.
func HasSuspended(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queues []string, task, prefix string,
) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("has_suspended"), tenant, queues, task, prefix)
}
