package store

import (
	"context"
	"math"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/copyinfo"
	"waggle/pg"
)

// All statements of this file need migration.Workflows.

// Mailbox is a row of waggle.job_mailbox.
type Mailbox struct {
	// Queue is the row ID, and Key the job's idempotency key.
	Queue int64
	Key   uuid.UUID
	// TimerKey is empty unless the job was delayed at its first message.
	TimerKey string
	// Sent counts its messages, and Bytes is the size of the unread ones.
	Sent, Bytes int
}

// ListMailboxes returns a page of a queue's mailboxes that follow an idempotency key.
func ListMailboxes(ctx context.Context, db *pg.DB, tenant uuid.UUID, queue string, after uuid.UUID) ([]Mailbox, error) {
	scan := pgx.RowToStructByPos[Mailbox]
	return pg.Read(ctx, db, scan, sql("list_mailboxes"), tenant, queue, after, copyinfo.PageRows)
}

// Mail is a row of waggle.job_message.
type Mail struct {
	// Job is the idempotency key.
	Job uuid.UUID
	// ID and Topic are the sender's.
	ID, Topic string
	// StoredAt is when it was sent.
	StoredAt time.Time
	// Sealed says that Body is encrypted. Body is nil once it has been received.
	Sealed bool
	Body   []byte
}

// ReadMail returns the messages to some jobs, job by job and in order.
func ReadMail(ctx context.Context, db *pg.DB, queue int64, jobs []uuid.UUID) ([]Mail, error) {
	return pg.Read(ctx, db, pgx.RowToStructByPos[Mail], sql("read_mail"), queue, jobs)
}

// ImportMessage is InsertMessage for one that another deployment has acknowledged, so no limit refuses it.
func ImportMessage(batch *pgx.Batch, m *NewMessage, isReceived bool, result *InsertedMessage) {
	insertMessage(batch, m, math.MaxInt32, math.MaxInt32, result)
	if isReceived {
		batch.Queue(sql("drop_message"), m.Queue, m.Job, m.ID)
	}
}
