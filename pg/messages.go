package pg

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// MessagePlace is where a message lies. Options is a JSON object with the options that were ever set.
type MessagePlace struct {
	PartitionID int64
	Partition   string
	QueueID     int64
	Queue       string
	Namespace   string
	Task        string
	Options     []byte
}

// MessagePlaces returns those of the partitions that are the tenant's.
func (d *DB) MessagePlaces(ctx context.Context, tenant uuid.UUID, partitions []int64) ([]MessagePlace, error) {
	return collect(ctx, d.pool, "message_places", pgx.RowToStructByPos[MessagePlace], [16]byte(tenant), partitions)
}

// BuriedMessage is a dead letter as the message route shows it.
type BuriedMessage struct {
	ID            int64
	QueueID       int64
	Group         string
	Offset        int64
	MessageID     uuid.UUID
	TransactionID string
	ProducerSub   string
	Payload       []byte
	Sealed        bool
	Error         []byte
	RetryCount    int
	FailedAt      time.Time
	// PushedAt is FailedAt where an older build wrote the letter.
	PushedAt time.Time
}

// FindBuried returns the newest dead letter of the message, nil when there is none. messageID is the zero id where the
// message is not named by one.
func (d *DB) FindBuried(ctx context.Context, tenant uuid.UUID, partition int64, transactionID string, messageID uuid.UUID) (*BuriedMessage, error) {
	return first(ctx, d.pool, "buried_message", func(row pgx.CollectableRow) (m BuriedMessage, err error) {
		err = row.Scan(&m.ID, &m.QueueID, &m.Group, &m.Offset, (*[16]byte)(&m.MessageID), &m.TransactionID, &m.ProducerSub,
			&m.Payload, &m.Sealed, &m.Error, &m.RetryCount, &m.FailedAt, &m.PushedAt)
		return m, err
	}, partition, [16]byte(tenant), transactionID, [16]byte(messageID))
}
