package store

import (
	"context"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"waggle/pg"
)

// DeliveryQueue is a queue and one of its groups, as far as they decide who is given what.
type DeliveryQueue struct {
	ID      int64
	Options []byte
	// Now is the server's clock, which all times of leases and messages are by.
	Now time.Time
	// Known is false when the group has never popped here; Registered when it only popped single partitions.
	Known      bool
	Registered bool
	StartMode  pg.StartMode
	StartAt    *time.Time
	Conflation bool
	// LastPop begins the last minute or hour of which brokers say that somebody asked for messages of the queue.
	LastPop *time.Time
	// GroupID is 0 unless Known, and negative with key or message delivery.
	GroupID int64
	ListedSettings
	// RateTokens is the balance of the rate limit at RateAt, which is nil before the first delivery under a limit.
	RateTokens float64
	RateAt     *time.Time
}

// FindDeliveryQueue returns nil when the tenant has no such queue.
func FindDeliveryQueue(ctx context.Context, db *pg.DB, queue pg.QueueName, group string) (*DeliveryQueue, error) {
	found, err := pg.Collect(ctx, db.General(), pgx.RowToStructByPos[DeliveryQueue], sql("delivery_queue"),
		[16]byte(queue.Tenant), queue.Name, group)
	if len(found) == 0 {
		return nil, err
	}
	return &found[0], nil
}

// DeliveryPartition is where a group stands in a partition, with sums over all partitions that were meant.
type DeliveryPartition struct {
	Partitions int64
	Pending    int64
	Processing int64

	ID   int64
	Name string
	// Given says that the group was handed something since it has its cursor, or since that was moved.
	Given bool
	// Next is the offset that the group is given next, End the one after the newest record, Start the first one that
	// retention has left.
	Next, End, Start int64
	// Oldest is when what comes next was pushed, nil where nothing does; Newest is when the last record was.
	Oldest, Newest *time.Time
	// Lease and its end are nil unless it is live; it holds what lies before LeasedTo.
	Lease        *uuid.UUID
	LeaseExpires *time.Time
	LeasedTo     int64
	// Attempt counts how often what comes next was handed out, Retry the failures that were charged for it.
	Attempt int
	Retry   int
	// PartitionPending and PartitionProcessing are this partition's share of Pending and Processing.
	PartitionPending, PartitionProcessing int64
	// Unread counts the messages from NextUnread on, in all partitions that were meant.
	Unread int64
	// NextUnread follows the open messages of a group with key or message delivery, and is Next for other groups.
	NextUnread int64
	// UnreadAt is when the message at NextUnread was pushed, or nil.
	UnreadAt *time.Time
}

// DeliveryPartitions returns the partitions of a queue with most before the group, or the one of that name.
func DeliveryPartitions(
	ctx context.Context, db *pg.DB, queue int64, group string, partition *string, limit int,
) ([]DeliveryPartition, error) {
	return pg.Collect(ctx, db.General(), pgx.RowToStructByPos[DeliveryPartition], sql("delivery_partitions"),
		queue, group, partition, limit)
}

// CountPartitions counts the partitions of a queue.
func CountPartitions(ctx context.Context, db *pg.DB, queue int64) (int64, error) {
	counts, err := pg.Collect(ctx, db.General(), pgx.RowTo[int64], sql("count_partitions"), queue)
	if err != nil {
		return 0, err
	}
	return counts[0], nil
}

// DeliveryLetters counts dead letters of a group, up to a thousand, and describes the newest.
type DeliveryLetters struct {
	Count         int64
	Partition     string
	TransactionID string
	Error         []byte
	RetryCount    int
	FailedAt      time.Time
}

// FindDeliveryLetters returns nil when there are none; partition and transactionID bind where they are given.
func FindDeliveryLetters(
	ctx context.Context, db *pg.DB, queue int64, group string, partition, transactionID *string,
) (*DeliveryLetters, error) {
	var messageID *uuid.UUID
	if transactionID != nil {
		if id, err := uuid.Parse(*transactionID); err == nil {
			messageID = &id
		}
	}

	return pg.First(ctx, db.General(), pgx.RowToStructByPos[DeliveryLetters], sql("delivery_letters"),
		queue, group, partition, transactionID, messageID)
}
