// Package store holds the SQL that selects and deletes dead letters, and lists groups. It also keeps the identity of a
// replayed job, and forgets the steps of a restarted one.
package store

import (
	"context"
	"embed"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/jobinfo"
	"waggle/internal/storage/sqlfs"
	"waggle/pg"
)

//go:embed *.sql
var files embed.FS

var sql = sqlfs.MustLoad(files).Text

// LetterMessageID returns the ID that a dead letter's message was delivered with. It is zero if the letter is gone.
func LetterMessageID(ctx context.Context, db *pg.DB, letter int64) (uuid.UUID, error) {
	found, err := pg.Read(ctx, db, pgx.RowTo[uuid.UUID], sql("letter_message_id"), letter)
	if len(found) == 0 {
		return uuid.Nil, err
	}
	return found[0], err
}

// RecordCopy stores the place of a dead letter's copy in the same queue. It needs migration.ReplayedJobs.
func RecordCopy(
	ctx context.Context, tx pg.Tx, letter *pg.ListedDeadLetter, messageID uuid.UUID, partition, offset int64,
) error {
	_, err := tx.Exec(ctx, sql("record_copy"), letter.QueueID, letter.Group, letter.PartitionID, letter.Offset,
		partition, offset, messageID, letter.Partition, int64(jobinfo.HashID(letter.TransactionID)))
	return err
}
