// Package store holds the queries of schedules.
package store

import (
	"context"
	"embed"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// Schedule is a row of waggle.schedule. The fields from Queue to Sealed are copied to the timer of each tick.
type Schedule struct {
	Tenant                        uuid.UUID
	Name, Cron, Timezone, CatchUp string
	Queue                         string
	Partition                     *string
	ProducerSub, Content          []byte
	Size                          int
	Sealed                        bool
	// NextAt is nil while the schedule is paused. LastAt is the planned time of the last tick that fired.
	NextAt, LastAt *time.Time
	// FailedTicks and LastError are those of the schedule's Failure. They are not stored in its row.
	FailedTicks int64  `db:"-"`
	LastError   string `db:"-"`
	// LastManualAt is the time of its ManualRun, or nil.
	LastManualAt *time.Time `db:"-"`
	// Fired is set by LoadFired.
	Fired Fired `db:"-"`
	// Hold is set by LoadFired and ReadHolds.
	Hold Hold `db:"-"`
}

// Settings returns what the audit trail may show, which is not the message.
func (s *Schedule) Settings() audit.Values {
	settings := audit.Values{
		"cron": s.Cron, "timezone": s.Timezone, "catchUp": s.CatchUp, "queue": s.Queue, "partition": s.Partition,
		"paused": s.NextAt == nil,
	}
	if s.Hold.Reason != "" {
		settings["pausedReason"] = s.Hold.Reason
	}
	return settings
}

var scanSchedule = pgx.RowToAddrOfStructByPos[Schedule]

// Put stores the definition and fills in NextAt and LastAt. NextAt is nil if it has to be computed, from the
// returned time on.
func Put(ctx context.Context, tx pg.Tx, s *Schedule) (from time.Time, created bool, err error) {
	err = tx.QueryRow(ctx, sql("put"), s.Tenant, s.Name, s.Cron, s.Timezone, s.CatchUp, s.Queue, s.Partition,
		s.ProducerSub, s.Content, s.Size, s.Sealed).
		Scan(&s.NextAt, &s.LastAt, &from, &created)
	return from, created, err
}

// Get returns nil if there is no such schedule.
func Get(ctx context.Context, db *pg.DB, tenant uuid.UUID, name string) (*Schedule, error) {
	found, err := pg.Read(ctx, db, scanSchedule, sql("get"), tenant, name)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// Lock is Get for a transaction that changes the schedule.
func Lock(ctx context.Context, tx pg.Tx, tenant uuid.UUID, name string) (*Schedule, error) {
	found, err := pg.Collect(ctx, tx, scanSchedule, sql("lock"), tenant, name)
	if len(found) == 0 {
		return nil, err
	}
	return found[0], nil
}

// List returns schedules by name, without content.
func List(ctx context.Context, db *pg.DB, tenant uuid.UUID, after string, limit int) ([]*Schedule, error) {
	return pg.Read(ctx, db, scanSchedule, sql("list"), tenant, after, limit, grant.Inspectable(ctx))
}

// Due locks and returns a batch of the schedules that are due from a time on.
func Due(ctx context.Context, tx pg.Tx, from, now time.Time) ([]*Schedule, error) {
	return pg.Collect(ctx, tx, scanSchedule, sql("due"), now, from)
}

// LockPage locks and returns the next schedules after the given one that are not paused, without content.
func LockPage(ctx context.Context, tx pg.Tx, after *Schedule) ([]*Schedule, error) {
	return pg.Collect(ctx, tx, scanSchedule, sql("lock_page"), after.Tenant, after.Name)
}

// Delete removes a schedule and its failed ticks, and reports whether it existed.
func Delete(ctx context.Context, db *pg.DB, tenant uuid.UUID, name string) (existed bool, err error) {
	err = db.Write(ctx, func(tx pg.Tx) error {
		found, err := pg.Collect(ctx, tx, scanSchedule, sql("delete"), tenant, name)
		existed = len(found) > 0
		if err != nil || !existed {
			return err
		}
		if err := grant.RequireStored(ctx, grant.ToManage(found[0].Queue)); err != nil {
			return err
		}

		deleted := found[0]
		audit.Stage(tx, audit.Change{
			Tenant: tenant, Action: "schedule.delete", Queue: deleted.Queue, Target: name, Old: deleted.Settings(),
		})
		_, err = Prune(ctx, tx, []Retention{{Schedule: deleted}}, 0)
		return err
	})
	return existed && err == nil, err
}

// Count counts a tenant's schedules.
func Count(ctx context.Context, db *pg.DB, tenant uuid.UUID) (int64, error) {
	return pg.ReadValue[int64](ctx, db, sql("count"), tenant)
}

// NextTick is the result of Next.
type NextTick struct {
	// At is at most two seconds after Now, the database's time.
	At, Now time.Time
}

// Next returns the earliest tick from a time on.
func Next(ctx context.Context, db *pg.DB, from time.Time) (NextTick, error) {
	ticks, err := pg.ReadIndexed(ctx, db, pgx.RowToStructByPos[NextTick], sql("next"), from)
	if err != nil {
		return NextTick{}, err
	}
	return ticks[0], nil
}
