package store

import (
	"context"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	timers "waggle/feature/timer/store"
	"waggle/pg"
)

// Failure describes the ticks of a schedule that are stored as timers and could not be fired.
type Failure struct {
	// Schedule is the schedule's name.
	Schedule string
	// Ticks counts those that are dead or still retried.
	Ticks int64
	// LastError is empty if a later tick has fired.
	LastError string
}

// Failures returns an entry for each of the named schedules that has failed ticks.
func Failures(ctx context.Context, db *pg.DB, tenant uuid.UUID, names []string) ([]Failure, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Failure], sql("failures"), tenant, names, timers.MaxFailedTicks)
}

// Retention says how many of a schedule's newest dead ticks are kept.
type Retention struct {
	Schedule *Schedule
	Dead     int
}

// Prune removes the older failed ticks of locked schedules, and returns their number. Of those that are still retried,
// each schedule keeps the given number.
func Prune(ctx context.Context, tx pg.Tx, retentions []Retention, retried int) (int64, error) {
	var tenants [][16]byte
	var names, queues []string
	var dead []int
	for _, r := range retentions {
		tenants = append(tenants, r.Schedule.Tenant)
		names = append(names, r.Schedule.Name)
		queues = append(queues, r.Schedule.Queue)
		dead = append(dead, r.Dead)
	}

	removed, err := tx.Exec(ctx, sql("prune"), tenants, names, queues, dead, retried, timers.MaxFailedTicks)
	return removed.RowsAffected(), err
}
