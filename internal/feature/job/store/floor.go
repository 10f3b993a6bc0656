package store

import (
	"context"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/pg"
	"waggle/pg/schema"
)

// Exposure is what the builds without tasks could falsify. It is zero once they are locked out.
type Exposure struct {
	// Work says that a flow is unfinished, or a unique value may be held.
	Work bool
	// Apps says that an app is declared.
	Apps bool
}

// Any reports whether those builds must be locked out.
func (e Exposure) Any() bool { return e.Work || e.Apps }

// FindExposure needs migration.Tasks.
func FindExposure(ctx context.Context, db schema.Querier) (exposed Exposure, _ error) {
	row := db.QueryRow(ctx, sql("find_exposure"), migration.Tasks, taskinfo.Group, taskinfo.Priorities)
	err := row.Scan(&exposed.Work, &exposed.Apps)
	return exposed, err
}

// FloorRaised reports whether the builds without tasks are locked out.
func FloorRaised(ctx context.Context, db *pg.DB) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("floor_raised"), migration.Tasks)
}

// RaiseFloor locks out the builds without tasks. It returns pg.ErrNotFinalized if their migration has been reverted.
func RaiseFloor(ctx context.Context, db *pg.DB) error {
	return db.Write(ctx, func(tx pg.Tx) error {
		raised, err := tx.Exec(ctx, sql("raise_floor"), migration.Tasks)
		if err == nil && raised.RowsAffected() == 0 {
			return pg.ErrNotFinalized
		}
		return err
	})
}
