package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/storage/sweep"
	"waggle/pg"
)

// Replayed is the place of a job after a replay.
type Replayed struct {
	// Partition is a row ID, and Offset a position in it.
	Partition, Offset int64
	// PartitionName is that partition's name.
	PartitionName string
}

// FindCopy returns nil unless the group's dead letter of the job was appended to its queue again. It finds nothing
// before migration.ReplayedJobs.
func FindCopy(ctx context.Context, db *pg.DB, job jobinfo.Place) (*Replayed, error) {
	return findCopy(ctx, db, job, nil)
}

// FindCopyOf is FindCopy for a place that has not been checked. The job there must have had the message ID.
func FindCopyOf(ctx context.Context, db *pg.DB, job jobinfo.Place, messageID uuid.UUID) (*Replayed, error) {
	return findCopy(ctx, db, job, &messageID)
}

func findCopy(ctx context.Context, db *pg.DB, job jobinfo.Place, messageID *uuid.UUID) (*Replayed, error) {
	if !db.HasStep(migration.ReplayedJobs) {
		return nil, nil
	}
	return readOne[Replayed](ctx, db, "find_copy", job.GroupName, job.Partition, job.Offset, job.Queue, messageID)
}

// FindReplayed finds a replayed job of either scope by the job's queue, group name and transaction ID, in one of the
// named partitions. A message ID other than zero narrows the search. It returns nil if there is none.
func FindReplayed(
	ctx context.Context, db *pg.DB, job jobinfo.Place, partitions []string, messageID uuid.UUID,
) (*Replayed, error) {
	id := uuid.NullUUID{UUID: messageID, Valid: messageID != uuid.Nil}
	hash := int64(jobinfo.HashID(job.TransactionID))
	if db.HasStep(migration.Steps) { // first, because the next statement reads every woken job of the group
		suspended, err := readOne[Replayed](ctx, db, "find_suspended_by_transaction",
			job.Queue, job.GroupName, partitions, hash, id)
		if suspended != nil || err != nil {
			return suspended, err
		}
	}

	pending, err := readOne[Replayed](ctx, db, "find_replay_by_transaction",
		job.Queue, job.GroupName, partitions, job.TransactionID, id)
	if pending != nil || err != nil || !db.HasStep(migration.ReplayedJobs) {
		return pending, err
	}
	return readOne[Replayed](ctx, db, "find_copy_by_transaction", job.Queue, job.GroupName, partitions, hash, id)
}

// ExpireCopies is Expire for the table of migration.ReplayedJobs.
func ExpireCopies(ctx context.Context, fenced *pg.Fenced) (rows int64, more bool, err error) {
	const batch = 2000
	return sweep.Run(ctx, fenced, sql("expire_copies"), batch)
}

// Letter is a message as a dead letter or a replay holds it.
type Letter struct {
	// Content is from segment.EncodeLetter.
	Content []byte
	// Sealed says that Content is encrypted.
	Sealed bool
	// ProducerSub is the subject that sent it.
	ProducerSub string
	// ID and TransactionID are those of the message.
	ID            uuid.UUID
	TransactionID string
	// PushedAt is when it was appended.
	PushedAt time.Time
}

// FindKey returns the idempotency key of a job that has had a step or a message at this place, or else the zero UUID.
// It needs migration.Steps.
func FindKey(ctx context.Context, db *pg.DB, job jobinfo.Place) (uuid.UUID, error) {
	keys, err := pg.Read(ctx, db, pgx.RowTo[uuid.UUID], sql("find_key"), job.Queue, job.Partition, job.Offset)
	if len(keys) == 0 {
		return uuid.Nil, err
	}
	return keys[0], nil
}

// ReadLetter returns nil unless the job's group has a dead letter or a replay of it.
func ReadLetter(ctx context.Context, db *pg.DB, job jobinfo.Place) (*Letter, error) {
	return readOne[Letter](ctx, db, "read_letter", job.GroupName, job.Partition, job.Offset)
}
