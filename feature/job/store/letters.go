package store

import (
	"context"

	"github.com/google/uuid"

	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// searchedLetters bounds the dead letters that FindLetter reads in a partition. No index has their transaction IDs.
const searchedLetters = 10_000

// LetterError is a dead letter without its message.
type LetterError struct {
	// ID is the row ID.
	ID int64
	// Stored is the start of the error, which may be encrypted.
	Stored []byte
}

// ReadLetterError returns nil unless the job's group has a dead letter of it.
func ReadLetterError(ctx context.Context, db *pg.DB, job jobinfo.Place) (*LetterError, error) {
	return readOne[LetterError](ctx, db, "read_letter_error", job.GroupName, job.Partition, job.Offset)
}

// FindLetter is FindReplayed for a job that is a dead letter.
func FindLetter(
	ctx context.Context, db *pg.DB, job jobinfo.Place, partitions []string, messageID uuid.UUID,
) (*Replayed, error) {
	id := uuid.NullUUID{UUID: messageID, Valid: messageID != uuid.Nil}
	return readOne[Replayed](ctx, db, "find_letter_by_transaction",
		job.Queue, job.GroupName, partitions, job.TransactionID, id, searchedLetters)
}
