package commit

import (
	"github.com/google/uuid"

	"waggle/broker/internal/contract"
	"waggle/broker/segment"
	"waggle/fault"
)

// PushItem is one message of a push. Payload is copied before Push returns. It is validated JSON, unless Metadata has
// an encoding.
type PushItem struct {
	// Queue and Partition are created if they do not exist.
	Queue     string
	Partition string
	Payload   []byte
	// TransactionID identifies the message for deduplication and acks.
	TransactionID string
	// HasTransactionID tells an empty transaction id, taken literally, from an absent one.
	HasTransactionID bool
	// TraceID is kept with the message; only transactions set it.
	TraceID uuid.UUID
	// Metadata is copied before Push returns. With ByKey, the hash of its key replaces Partition.
	Metadata segment.Metadata
	ByKey    bool
	// Decrypted marks a payload that was stored encrypted until now, such as a timer's. Append keeps it encrypted if
	// its queue replaces a deleted encrypted queue, or is the retry queue of an encrypted one.
	Decrypted bool

	// keyPartitions is set by route.
	keyPartitions int
	// defaulted is set by routeDefault.
	defaulted bool
}

// PushStatus is the outcome of one item.
type PushStatus string

// Outcomes of a pushed item.
const (
	Queued    PushStatus = "queued"
	Duplicate PushStatus = "duplicate"
	Buffered  PushStatus = "buffered"
	Failed    PushStatus = "failed"
)

// PushResult is the result of the item at the same index. Without a transaction ID of its own, a message has its
// MessageID as that.
type PushResult struct {
	MessageID     uuid.UUID
	TransactionID string
	Status        PushStatus
	// Reason is the text of Cause if retrying cannot help, and empty otherwise.
	Reason string
	// Cause is set for every failed item. See also NotStored and OutcomeUnknown.
	Cause fault.Cause
}

// OutcomeUnknown reports that the item failed but may have been stored. Retry it with the same transaction ID.
func (r PushResult) OutcomeUnknown() bool {
	return r.Status == Failed && r.Cause.Reason == fault.OutcomeUnknown
}

// NotStored reports that the item failed and that this push certainly did not store it.
func (r PushResult) NotStored() bool { return r.Status == Failed && !r.OutcomeUnknown() }

func (r *PushResult) setCause(cause fault.Cause) {
	r.Cause, r.Reason = cause, ""
	if !fault.Retryable(cause.Reason) {
		r.Reason = cause.Error()
	}
}

// refusedClearText is what the producer is told of a queue that LacksKey.
const refusedClearText = contract.CodeNoKey + " the queue requires encryption and this broker has no key"

var errPushLimit = fault.Cause{
	Reason: fault.TenantLimit, Detail: "WG0404 the tenant has reached its queue or partition limit",
}

// ErrName refuses a push to a queue or partition whose name cannot be stored.
var ErrName = fault.Cause{
	Reason: fault.InvalidName, Detail: "WG0406 the queue or partition name is too long or contains invalid characters",
}

// ErrNoKey refuses a push to an encrypted queue on a broker without a key.
var ErrNoKey = fault.Cause{Reason: fault.Encryption, Detail: refusedClearText}
