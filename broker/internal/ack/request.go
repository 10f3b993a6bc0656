package ack

import (
	"time"

	"waggle/fault"
)

// AckStatus is a consumer's verdict on a message.
type AckStatus uint8

// Statuses that a consumer can send in an ack.
const (
	AckCompleted AckStatus = iota
	AckFailed
	AckRetry
	AckDLQ
)

// AckItem names a message by partition and transaction id. PartitionID and Lease are text as the client sent them.
type AckItem struct {
	TransactionID string
	PartitionID   string
	Status        AckStatus
	// Lease is empty for an ack that is not checked against a lease.
	Lease string
	// Error describes a failure, and is stored with a dead letter.
	Error string
	// Delay, if not nil, replaces the queue's back-off after AckFailed or AckRetry. It is capped at MaxRetryDelay.
	Delay *time.Duration
	// PreferQueueBackoff, with AckFailed, applies Delay only if the queue has no back-off.
	PreferQueueBackoff bool
	// RetryLimit, if not nil, replaces the queue's for AckFailed. Partition delivery ignores it.
	RetryLimit *int
	// Sequential, on a negative ack, says that the later messages of the lease were not started. Failures and delivery
	// attempts are then counted for this message alone. With key or message delivery, it matters only on AckRetry, and
	// says that this message was not started either.
	Sequential bool
	// Offset, if not nil, selects among messages with the same transaction ID. Partition delivery ignores it.
	Offset *int64
	// Result is validated JSON text of at most 64 KiB, or empty. It is stored if the ack holds the lease and settles
	// the message, and the group has history.
	Result string
}

// AckResult is the result of the item at the same index. Error is empty on success.
type AckResult struct {
	Success bool
	Error   string
	// LeaseReleased says that the request has ended the lease.
	LeaseReleased bool
	// DLQ says that the message was dead-lettered.
	DLQ bool
	// Noop says that the message had been completed before.
	Noop bool
	// Conflated marks accepted acks of a conflating group.
	Conflated bool
	// Skipped is the number of older messages that such an ack moved the group past.
	Skipped int64
	// Cause is set if the ack could not be processed. It is zero for one that was rejected, for example for an expired
	// lease.
	Cause fault.Cause
	// ResultStored says that the item's Result is in the group's history.
	ResultStored bool
}
