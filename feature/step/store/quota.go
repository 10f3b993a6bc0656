package store

import (
	"context"

	"github.com/google/uuid"

	"waggle/internal/domain/stepinfo"
	"waggle/pg"
)

// HasSignal reports whether a signal of that name would be a duplicate.
func HasSignal(ctx context.Context, db *pg.DB, app App, name string) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("has_signal"), app.Tenant, app.Name, name, stepinfo.SignalKept)
}

// AreWaiting reports whether a job's named waits have begun, and none is over.
func AreWaiting(ctx context.Context, db *pg.DB, queue int64, job uuid.UUID, waits []string) (bool, error) {
	return pg.ReadValue[bool](ctx, db, sql("are_waiting"), queue, job, waits)
}
