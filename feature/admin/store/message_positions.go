package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// MessagePosition is what decides the state of one message in one group, apart from the group's open messages.
type MessagePosition struct {
	// ID is negative with key or message delivery.
	ID int64
	// Name is the group's name, and Delivery its mode.
	Name, Delivery string
	// Paused, Filtered and Conflation are its settings.
	Paused, Filtered, Conflation bool
	// Registered is false for a group that has only popped named partitions.
	Registered bool
	// StartAt is nil unless the group starts at a time.
	StartAt *time.Time
	// HasCursor says that the group has a position in the partition.
	HasCursor bool
	// Committed is the offset up to which all is settled, or -1.
	Committed int64
	// AttemptOffset is the highest offset that the group has read, or negative if none since the cursor was set.
	AttemptOffset int64
	// Attempt counts the deliveries of the next message, with partition delivery.
	Attempt int32
	// Lease is nil unless it is live. The zero ID stands for a retry delay.
	Lease *uuid.UUID
	// LeaseExpires is the end of that lease or delay.
	LeaseExpires *time.Time
	// BatchEnd is the last offset of the lease.
	BatchEnd int64
	// KafkaOffset is nil unless a Kafka client placed the cursor. It is -1 before that client's first commit.
	KafkaOffset *int64
	// Letter is the ID of the group's dead letter of the message, or 0.
	Letter int64
	// LetterError is the beginning of its error.
	LetterError []byte
	// LogStart is the partition's first retained offset.
	LogStart int64
	// Now is the server's clock.
	Now time.Time
}

// MessagePositions returns up to limit groups of a message's queue, by name, beginning after the given one. The caller
// checks that the partition is the tenant's.
func MessagePositions(
	ctx context.Context, db *pg.DB, at OffsetPlace, after string, limit int,
) ([]MessagePosition, error) {
	scan := pgx.RowToStructByPos[MessagePosition]
	return pg.Collect(ctx, db.General(), scan, sql("message_positions"), at.Partition, at.Offset, after, limit)
}
