package store

import (
	"context"
	"encoding/binary"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/taskinfo"
	"waggle/pg"
)

// Cancelled is the message of a task's job that was cancelled while it was delayed.
//
// Such a job never reaches the log, so the history of the group tasks keeps its message for lists, and expires it. The
// row of waggle.message_history has partition 0, which no partition has, and no members. first_offset and ordinal are
// the two halves of the message ID, a UUID of version 7, so the primary key orders the rows by their creation. The body
// is one byte for Zstd, and the timer's content.
type Cancelled struct {
	// Group is the row ID of the group tasks.
	Group int64
	// MessageID is the one that the push returned.
	MessageID uuid.UUID
	// Content, Zstd and Sealed are those of the Timer.
	Content      []byte
	Zstd, Sealed bool
}

// QueueKeepCancelled precedes the QueueCancel of a delayed push.
func QueueKeepCancelled(batch *pgx.Batch, t *Timer) {
	if _, isOfApp := taskinfo.AppOf(t.Queue); isOfApp {
		batch.Queue(sql("keep_cancelled"), t.Tenant, t.Queue, t.Key, t.OwnOnly, t.ProducerSub, nil)
	}
}

// KeepCancelled is QueueKeepCancelled for the timer of any subject, if that has the message ID.
func KeepCancelled(ctx context.Context, tx pg.Tx, id ID, messageID uuid.UUID) error {
	if _, isOfApp := taskinfo.AppOf(id.Queue); !isOfApp {
		return nil
	}

	_, err := tx.Exec(ctx, sql("keep_cancelled"), id.Tenant, id.Queue, id.Key, false, nil, messageID)
	return err
}

// ReadCancelled returns nil unless the group's history has the job.
func ReadCancelled(ctx context.Context, db *pg.DB, group int64, messageID uuid.UUID) (*Cancelled, error) {
	high, low := halves(messageID)
	rows, err := pg.Read(ctx, db, pgx.RowToAddrOfStructByPos[Cancelled], sql("read_cancelled"), group, high, low)
	if len(rows) == 0 {
		return nil, err
	}
	return rows[0], err
}

// ListCancelled returns the groups' newest jobs before a message ID. The page is empty only at the end.
func ListCancelled(ctx context.Context, db *pg.DB, groups []int64, before uuid.UUID, limit int) ([]Cancelled, error) {
	const pageBytes = 4 << 20
	high, low := halves(before)
	return pg.Read(ctx, db, pgx.RowToStructByPos[Cancelled], sql("list_cancelled"), groups, high, low, limit, pageBytes)
}

func halves(id uuid.UUID) (high, low int64) {
	return int64(binary.BigEndian.Uint64(id[:8])), int64(binary.BigEndian.Uint64(id[8:]))
}
