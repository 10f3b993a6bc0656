package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/storage/migration"
	"waggle/pg"
)

// Fired is what a schedule remembers of its ticks. It is empty before migration.Ticks.
type Fired struct {
	// Until is the latest planned time that has fired, even if the clock was set back since.
	Until *time.Time
	// LastMessage is the message ID of the last tick.
	LastMessage *uuid.UUID
}

// remembered is a row of fired.sql.
type remembered struct {
	Index int
	Fired
	Hold
}

// LoadFired fills in Fired and Hold of schedules that the transaction has locked.
func LoadFired(ctx context.Context, db *pg.DB, tx pg.Tx, schedules []*Schedule) error {
	if len(schedules) == 0 || !db.HasStep(migration.Ticks) {
		return nil
	}

	tenants, names := keysOf(schedules)
	rows, err := pg.Collect(ctx, tx, pgx.RowToStructByPos[remembered], sql("fired"), tenants, names)
	for _, row := range rows {
		schedules[row.Index].Fired = row.Fired
		schedules[row.Index].Hold = row.Hold
	}
	return err
}

func keysOf(schedules []*Schedule) (tenants [][16]byte, names []string) {
	for _, schedule := range schedules {
		tenants = append(tenants, schedule.Tenant)
		names = append(names, schedule.Name)
	}
	return tenants, names
}

// Advance stores NextAt, LastAt, Fired.LastMessage and Hold with the commit. LoadFired must have filled those in.
func Advance(db *pg.DB, tx *pg.BundleTx, s *Schedule) {
	if db.HasStep(migration.DeclaredSchedules) {
		tx.Queue(sql("record_hold"), s.Tenant, s.Name, s.NextAt, s.LastAt, s.Fired.LastMessage, s.Hold.Owed,
			s.Hold.Reason)
		return
	}
	if db.HasStep(migration.Ticks) {
		tx.Queue(sql("record_fired"), s.Tenant, s.Name, s.NextAt, s.LastAt, s.Fired.LastMessage)
		return
	}
	tx.Queue(sql("advance"), s.Tenant, s.Name, s.NextAt, s.LastAt)
}

// HasFired reports whether a tick with this planned time or a later one has fired.
func (s *Schedule) HasFired(tick time.Time) bool {
	for _, fired := range []*time.Time{s.Fired.Until, s.LastAt} {
		if fired != nil && !tick.After(*fired) {
			return true
		}
	}
	return false
}
