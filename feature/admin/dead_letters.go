package admin

import (
	"context"
	"time"

	"github.com/google/uuid"

	"waggle/broker/segment"
	"waggle/feature/admin/store"
	"waggle/internal/domain/audit"
	"waggle/internal/domain/grant"
	"waggle/pg"
)

// DeadLetterFilter chooses dead letters. An empty Queue or Group binds nothing.
type DeadLetterFilter struct {
	Queue  string
	Group  string
	Limit  int
	Offset int
}

// DeadLetter is a message that a group gave up, with the payload it had: it outlives the log.
type DeadLetter struct {
	ID            int64
	TransactionID string
	PartitionID   uuid.UUID
	Queue         string
	Partition     string
	Group         string
	Error         string
	RetryCount    int
	// Payload is as it was pushed: JSON, unless Metadata has an encoding.
	// It is null where it is encrypted and cannot be opened here.
	Payload     []byte
	Metadata    segment.Metadata
	IsEncrypted bool
	ProducerSub string
	FailedAt    time.Time
	// PushedAt is the zero time where it is not known.
	PushedAt time.Time
}

// maxPageBytes bounds the payloads of one page, as answers of pops are bounded. A page that was cut holds fewer
// letters than its limit; the next one begins at the offset plus what it held.
const maxPageBytes = 32 << 20

// DeadLetters lists dead letters of a tenant, newest failure first.
func (r *Reader) DeadLetters(ctx context.Context, tenant uuid.UUID, filter DeadLetterFilter) ([]DeadLetter, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	rows, err := store.ListDeadLetters(ctx, r.db, store.DeadLetterPage{
		Tenant: tenant, Queue: given(filter.Queue), Group: given(filter.Group),
		Limit: filter.Limit, Offset: filter.Offset, MaxBytes: maxPageBytes,
	})
	if err != nil {
		return nil, failed("list dead letters", err)
	}
	return r.lettersOf(rows), nil
}

// DeadLetter returns a dead letter of the tenant, or nil.
func (r *Reader) DeadLetter(ctx context.Context, tenant uuid.UUID, id int64) (*DeadLetter, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	row, err := r.db.FindDeadLetter(ctx, tenant, id)
	if err != nil {
		return nil, failed("find dead letter", err)
	}
	if row == nil {
		return nil, nil
	}
	if err := grant.Require(ctx, grant.ToInspect(row.Queue)); err != nil {
		return nil, err
	}
	return &r.lettersOf([]pg.ListedDeadLetter{*row})[0], nil
}

// DeleteDeadLetter deletes a dead letter of the tenant and returns it, or nil.
func (r *Reader) DeleteDeadLetter(ctx context.Context, tenant uuid.UUID, id int64) (*DeadLetter, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	letter, err := r.DeadLetter(ctx, tenant, id)
	if letter == nil {
		return nil, err
	}
	if err := grant.Require(ctx, grant.ToManage(letter.Queue)); err != nil {
		return nil, err
	}

	change := audit.Change{Tenant: tenant, Action: "dlq.delete", Queue: letter.Queue, Details: audit.Values{"id": id}}
	ctx, work := audit.Begin(ctx, change)
	deleted, err := r.db.DeleteDeadLetter(ctx, id)
	work.End(ctx, err)
	if err != nil {
		return nil, failed("delete dead letter", err)
	} else if !deleted {
		return nil, nil
	}
	return letter, nil
}

func (r *Reader) lettersOf(rows []pg.ListedDeadLetter) []DeadLetter {
	metadata := r.openLetters(rows)
	letters := make([]DeadLetter, len(rows))
	for i := range rows {
		letters[i] = r.letterOf(&rows[i], metadata[i], rows[i].Payload)
	}
	return letters
}

func (r *Reader) letterOf(row *pg.ListedDeadLetter, metadata segment.Metadata, payload []byte) DeadLetter {
	var pushed time.Time
	if row.PushedAt != nil {
		pushed = *row.PushedAt
	}
	return DeadLetter{
		ID: row.ID, TransactionID: row.TransactionID, PartitionID: r.ids.Partition(row.PartitionID),
		Queue: row.Queue, Partition: row.Partition, Group: row.Group,
		Error: r.keys.ShowError(row.QueueID, row.Error), RetryCount: int(row.RetryCount),
		Metadata: metadata, Payload: payload, IsEncrypted: row.Sealed,
		ProducerSub: row.ProducerSub, FailedAt: row.FailedAt, PushedAt: pushed,
	}
}

func given(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
