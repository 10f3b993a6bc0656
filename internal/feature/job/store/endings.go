package store

import (
	"context"

	"github.com/google/uuid"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// The values of Deferred.Ending.
const (
	Stored    = "stored"
	Cancelled = "cancelled"
	Replaced  = "replaced"
)

// Deferred is what became of a delayed or spooled push.
type Deferred struct {
	// Ending is empty if there is no record.
	Ending string
	// Partition and Offset are the place of a Stored one.
	Partition, Offset int64
	// KeyCancelled says that the cancellation of some job with its timer key is recorded.
	KeyCancelled bool
}

// FindDeferred finds nothing before migration.JobEndings.
func FindDeferred(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, timerKey string, id uuid.UUID,
) (*Deferred, error) {
	if !db.HasStep(migration.JobEndings) {
		return &Deferred{}, nil
	}
	return readOne[Deferred](ctx, db, "find_deferred", tenant, queue, id, timerKey)
}

// FindDropped returns why a group has passed a job unprocessed, or nothing if that is not recorded.
func FindDropped(ctx context.Context, db *pg.DB, job jobinfo.Place) (jobinfo.Reason, error) {
	if !db.HasStep(migration.JobEndings) {
		return "", nil
	}
	return pg.ReadValue[jobinfo.Reason](ctx, db, sql("find_dropped"),
		job.Group, job.Partition, job.Offset, migration.JobEndings)
}

// ForgetSeeks deletes a batch of the ranges that a seek has dropped before an older build last ran. Such a build moves
// a group back without shortening them. It must finish before the registry forgets that build.
func ForgetSeeks(ctx context.Context, db *pg.DB) (rows int64, more bool, _ error) {
	if !db.HasStep(migration.JobEndings) {
		return 0, false, nil
	}

	const batch = 2000
	err := db.Write(ctx, func(tx pg.Tx) error {
		deleted, err := tx.Exec(ctx, sql("forget_seeks"), migration.JobEndings, batch)
		rows = deleted.RowsAffected()
		return err
	})
	return rows, rows == batch, err
}

// ExpireEndings is Expire for the tables of migration.JobEndings.
func ExpireEndings(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire_endings"), batch)
}
