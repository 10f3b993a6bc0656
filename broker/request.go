package broker

import (
	"bytes"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/options"
	"waggle/broker/segment"
	"waggle/fault"
)

// DefaultTenant owns every request that names no tenant.
var DefaultTenant = uuid.MustParse("00000000-0000-0000-0000-000000000001")

const (
	// QueueMode is the consumer group of pops that name none.
	QueueMode = "__QUEUE_MODE__"
	// DefaultPartition takes the pushes that name no partition, unless their queue's defaultPartition replaces it.
	DefaultPartition = options.DefaultPartition
)

// PushItem is one message of a push. Payload is copied before Push returns. It is validated JSON, unless Metadata has
// an encoding.
type PushItem struct {
	Queue         string
	Partition     string
	Payload       []byte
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

// PushStatus is what became of one item.
type PushStatus string

// Outcomes of a pushed item.
const (
	Queued    PushStatus = "queued"
	Duplicate PushStatus = "duplicate"
	Buffered  PushStatus = "buffered"
	Failed    PushStatus = "failed"
)

// PushResult stands at the same index as its item. TransactionID equals the message id where the caller gave none.
type PushResult struct {
	MessageID     uuid.UUID
	TransactionID string
	Status        PushStatus
	// Reason is the text of Cause if retrying cannot help, and empty otherwise.
	Reason string
	// Cause is set for every failed item. See also NotStored and OutcomeUnknown.
	Cause fault.Cause
}

// PopRequest asks for messages of one partition (Pinned), of one queue, or of all queues with the given
// namespace and task (Discovery).
type PopRequest struct {
	Tenant    uuid.UUID
	Queue     string
	Partition string
	Pinned    bool

	Discovery bool
	Namespace *string
	Task      *string

	// Group is empty for queue mode.
	Group string
	// Batch caps the messages of the whole answer; below 1 counts as 1.
	Batch int
	// Partitions caps how many partitions one answer may claim; 0 and below mean no cap.
	Partitions int
	// MaxBytes lowers the size limit of the answer when positive. It counts whole segments, and a pop always gets one.
	MaxBytes int
	Wait     bool
	Timeout  time.Duration
	AutoAck  bool
	// LeaseSeconds overrides the queue's lease time when positive.
	LeaseSeconds     int
	SubscriptionMode string
	SubscriptionFrom string
	// Conflation is what the request says of the group's policy, nil for nothing: the stored policy counts. At the
	// first registration it is stored.
	Conflation *bool
	// BatchDefault and PartitionsDefault say that the request did not name the number: Batch and Partitions hold the
	// defaults, and the group's policy may put others in their place.
	BatchDefault      bool
	PartitionsDefault bool
	// Autopilot lets the broker choose what the request did not name.
	Autopilot bool
	// Consumer is remembered with the lease, for whoever asks who has the messages.
	Consumer Consumer
	// Delivery must be the group's mode, and sets it on the group's first pop. Empty means PerPartition.
	Delivery Delivery
	// PerKey is how many consecutive messages of one key a PerKey lease may hold; below 1 counts as 1.
	PerKey int

	// sqs is set by ReceiveSQS.
	sqs *SQSReceive
	// parked is set by AckAndPop. It receives a value once the pop has submitted its first claims.
	parked chan struct{}

	// expecting is the beginning of the pop that looked for queues first, nil before it has.
	expecting *popCall

	// registerBy is until when the call waits for a registration of its group, if that is not its own end.
	registerBy time.Time
}

// Consumer is who pops, in texts that its request has anyway: remembering them costs a pop nothing.
type Consumer struct {
	// Address is the other end of the connection, a proxy's where one stands in between.
	Address string
	// ForwardedFor is whom a proxy, or the client itself, says that the request comes from.
	ForwardedFor string
	UserAgent    string
	// Subject is that of the token.
	Subject string
	// Name is what the process calls itself, if it says so.
	Name string
}

// conflates says that the request asks for conflation.
func (r *PopRequest) conflates() bool { return r.Conflation != nil && *r.Conflation }

// PopAnswer holds at least one part, or none where a conflating group had nothing to get; every other pop that finds
// nothing has no answer. Release must be called once it has been written.
type PopAnswer struct {
	// Lease is the zero UUID with AutoAck.
	Lease uuid.UUID
	Group string
	Parts []PopPart
	// Conflation says that each part holds only the newest message of its partition, ConflationConflict that the
	// request said otherwise of the group than what is stored.
	Conflation         bool
	ConflationConflict bool
	// Paused says that there is nothing because pops are paused; only conflating pops are told.
	Paused bool
	// Autopilot is set where the autopilot has chosen.
	Autopilot *Piloted
	// Delivery is PerKey or PerMessage, and empty for partition delivery.
	Delivery Delivery

	handed *handedOut
}

// PopPart is what one partition gave, in offset order.
type PopPart struct {
	Queue       string
	Partition   string
	PartitionID uuid.UUID
	// Attempt is which delivery it is of the first Repeated messages; that of the others is the first.
	Attempt  int
	Repeated int
	Messages []Message
	// Offsets and Attempts have one entry for each message with key or message delivery, and are nil otherwise.
	Offsets  []int64
	Attempts []int
	// Uncounted has, by the index of a message, the number of its earlier deliveries that did not end in a failed ack,
	// such as snoozes. It omits zeros, and is nil with partition delivery.
	Uncounted map[int]int
}

// AttemptOf returns which delivery it is of the message at the index.
func (p *PopPart) AttemptOf(i int) int {
	if p.Attempts != nil {
		return p.Attempts[i]
	}
	if i < p.Repeated {
		return p.Attempt
	}
	return 1
}

// Message is one delivered record. Payload, TransactionID and ProducerSub must not be changed: they are shared
// with other readers.
type Message struct {
	ID            uuid.UUID
	TransactionID string
	// TraceID is the zero UUID when there is none.
	TraceID     uuid.UUID
	ProducerSub string
	CreatedAt   time.Time
	Payload     []byte
	Metadata    segment.Metadata
}

// size is what the message counts against byte limits.
func (m *Message) size() int { return len(m.Payload) + len(m.Metadata) }

// detach gives the message bytes of its own.
func (m *Message) detach() {
	m.TransactionID, m.ProducerSub, m.Payload = strings.Clone(m.TransactionID), strings.Clone(m.ProducerSub), bytes.Clone(m.Payload)
	m.Metadata = bytes.Clone(m.Metadata)
}

// AckStatus is what a consumer says of a message.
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
	Error string
	// Delay, if not nil, replaces the queue's back-off after AckFailed or AckRetry. It is capped at MaxRetryDelay.
	Delay *time.Duration
	// PreferQueueBackoff, with AckFailed, applies Delay only if the queue has no back-off.
	PreferQueueBackoff bool
	// Sequential, on a negative ack, says that the later messages of the lease were not started. Failures and delivery attempts are
	// then counted for this message alone. With key or message delivery, it matters only on AckRetry, and says
	// that this message was not started either.
	Sequential bool
	// Offset, if not nil, selects among messages with the same transaction ID. Partition delivery ignores it.
	Offset *int64
	// Result is validated JSON text of at most 64 KiB, or empty. It is stored if the ack holds the lease and settles
	// the message, and the group has history.
	Result string
}

// AckResult stands at the same index as its item. Error is empty on success.
type AckResult struct {
	Success       bool
	Error         string
	LeaseReleased bool
	DLQ           bool
	Noop          bool
	// Conflated marks accepted acks of a conflating group.
	Conflated bool
	// Skipped is the number of older messages that such an ack moved the group past.
	Skipped int64
	// Cause is set if the ack could not be processed. It is zero for one that was rejected, for example for an expired lease.
	Cause fault.Cause
	// ResultStored says that the item's Result is in the group's history.
	ResultStored bool
}

// ExtendResult tells how many cursors a lease extension renewed and the earliest of their new expiries.
type ExtendResult struct {
	Renewed   int
	ExpiresAt time.Time
}

// ConfigureRequest creates a queue or changes its options. Options holds what the request sent: a nil value
// sets an option back to its default, an absent key keeps it (or sets it back with Replace).
type ConfigureRequest struct {
	Tenant    uuid.UUID
	Queue     string
	Namespace *string
	Task      *string
	Options   map[string]any
	Replace   bool
	// IfVersion, when not zero, makes the call fail with ErrVersionConflict unless the stored options have it.
	IfVersion int64
	// CreateOnly makes the call fail with ErrQueueExists instead of changing a queue.
	CreateOnly bool
}

// ConfigureAnswer is the stored state after the call.
type ConfigureAnswer struct {
	QueueID   uuid.UUID
	Namespace string
	Task      string
	// Options holds every option key this build knows.
	Options        map[string]any
	OptionsVersion int64
	// Ignored lists sent keys that this build does not know.
	Ignored []string
	// Warnings name the options that have no effect, each with its remedy.
	Warnings []string
}
