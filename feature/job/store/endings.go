package store

import (
	"context"
	"strings"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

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

// FindDeferred returns what is recorded of a delayed or spooled job.
func FindDeferred(
	ctx context.Context, db *pg.DB, tenant uuid.UUID, queue, timerKey string, id uuid.UUID,
) (*Deferred, error) {
	return readOne[Deferred](ctx, db, "find_deferred", tenant, queue, id, timerKey)
}

// FindTimer returns the key of the timer that has a message ID, or nothing.
func FindTimer(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string, id uuid.UUID) (string, error) {
	keys, err := pg.Read(ctx, db, pgx.RowTo[string], sql("find_timer"), tenant, queue, id)
	if len(keys) == 0 {
		return "", err
	}
	return keys[0], nil
}

// FindDropped returns why a group has passed a job unprocessed, or nothing if that is not recorded.
func FindDropped(ctx context.Context, db *pg.DB, job jobinfo.Place) (jobinfo.Reason, error) {
	return pg.ReadValue[jobinfo.Reason](ctx, db, sql("find_dropped"),
		job.Group, job.Partition, job.Offset, migration.JobEndings)
}

// ForgetSeeks deletes a batch of the ranges that a seek has dropped before an older build last ran. Such a build moves
// a group back without shortening them. It must finish before the registry forgets that build.
func ForgetSeeks(ctx context.Context, db *pg.DB) (rows int64, more bool, _ error) {
	const batch = 2000
	err := db.Write(ctx, func(tx pg.Tx) error {
		deleted, err := tx.Exec(ctx, sql("forget_seeks"), migration.JobEndings, batch)
		rows = deleted.RowsAffected()
		return err
	})
	return rows, rows == batch, err
}

// ExpireEndings is Expire for the records of delayed, spooled and dropped jobs.
func ExpireEndings(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire_endings"), batch)
}

// Ending is what the tables say of a job that its group has settled.
type Ending struct {
	// State and Attempt are those of its last row of history, if there is one.
	State   jobinfo.State
	Attempt int
	// HasLetter says that it has a dead letter, whose error begins with Error.
	HasLetter bool
	Error     []byte
	// Reason is set if it was dropped.
	Reason jobinfo.Reason
	// HasCopy says that a copy has taken its place.
	HasCopy bool
}

// ReadEndings returns an Ending for each job. They are of one group, and there is at least one.
func ReadEndings(ctx context.Context, db *pg.DB, jobs []jobinfo.Place) ([]Ending, error) {
	dropped := strings.NewReplacer("$2", "j.partition_id", "$3", "j.record_offset").Replace(sql("find_dropped"))
	query := strings.Replace(sql("read_endings"), "/*dropped*/", dropped, 1)
	if db.HasStep(migration.ReplayedJobs) {
		query = strings.Replace(query, "/*copied*/", sql("has_copy"), 1)
	}

	partitions, offsets := make([]int64, len(jobs)), make([]int64, len(jobs))
	for i, job := range jobs {
		partitions[i], offsets[i] = job.Partition, job.Offset
	}
	return pg.Read(ctx, db, pgx.RowToStructByPos[Ending], query,
		jobs[0].Group, partitions, offsets, migration.JobEndings, jobs[0].GroupName)
}
