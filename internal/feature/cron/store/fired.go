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

// LoadFired fills in Fired of schedules that the transaction has locked.
func LoadFired(ctx context.Context, db *pg.DB, tx pg.Tx, schedules []*Schedule) error {
	if len(schedules) == 0 || !db.HasStep(migration.Ticks) {
		return nil
	}

	tenants := make([][16]byte, len(schedules))
	names := make([]string, len(schedules))
	for i, schedule := range schedules {
		tenants[i] = schedule.Tenant
		names[i] = schedule.Name
	}

	rows, err := pg.Collect(ctx, tx, pgx.RowToStructByPos[Fired], sql("fired"), tenants, names)
	if err != nil {
		return err
	}
	for i, row := range rows {
		schedules[i].Fired = row
	}
	return nil
}

// Advance stores NextAt, LastAt and Fired.LastMessage with the commit.
func Advance(db *pg.DB, tx *pg.BundleTx, s *Schedule) {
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
