package broker

import (
	"waggle/broker/internal/ack"
	"waggle/broker/internal/catalog"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/manage"
	"waggle/broker/internal/pop"
	"waggle/broker/internal/process"
	"waggle/broker/internal/produce"
	"waggle/broker/internal/sqs"
	"waggle/broker/internal/topic"
	"waggle/broker/internal/txn"
)

// `make docs` generates the comments in this file from the types that the aliases name.

// InvalidOptionError refuses the options of a configure.
//
//	Invalid []string               // Invalid holds the names of the options that cannot be taken.
//	Reason string                  // Reason says in words what is wrong with them.
//	Error() string
type InvalidOptionError = contract.InvalidOptionError

// DeliveryMismatchError refuses a request that does not fit the group's delivery mode.
//
//	Queue, Group string            // Queue and Group name the consumer group.
//	Stored, Requested Delivery     // Stored is the group's mode, and Requested that of the request. Stored is empty
//	                               // if the group has no mode yet, but settings that partition delivery would ignore.
//	Error() string
type DeliveryMismatchError = contract.DeliveryMismatchError

// Rollback is the error of a transaction that was not applied, unless its Cause is fault.OutcomeUnknown.
//
//	Reason string                  // Reason is ReasonDuplicate, ReasonAckRejected or ReasonDatabase.
//	Text string                    // Text explains it to the client.
//	Cause fault.Cause              // Cause classifies a ReasonDatabase. With fault.OutcomeUnknown, the bundle may
//	                               // have been applied.
//	Error() string
type Rollback = contract.Rollback

// Hints notifies peer brokers after a commit. Its methods must not block. Notifications may be lost, because peers also
// poll.
//
//	Wake(tenant uuid.UUID, queue, partition string) // Wake says that the partition may have messages to deliver.
//	Invalidate(tenant uuid.UUID, queue string, version int64) // Invalidate says that the queue's options have a new
//	                               // version, or that the queue is gone.
//	CursorsMoved(tenant uuid.UUID, queue, group string) // CursorsMoved says that a seek or a deletion has changed the
//	                               // group's cursors.
type Hints = contract.Hints

// PushWake is the hint that follows an append.
//
//	Tenant uuid.UUID               // Tenant owns the queue.
//	Queue, Partition string        // Queue and Partition name where the messages were appended.
//	Trace *TracedPush              // Trace is nil unless the push was traced.
//	Claimed []int64                // Claimed are the row IDs of the consumer groups for which the sender claims the
//	                               // messages itself.
//	Message delivery.Announcement  // Message is zero unless exactly one was appended.
type PushWake = contract.PushWake

// Announcement is what a peer needs to claim a message without reading it first.
//
//	Offset, Micros int64           // Offset is its position in the partition, and Micros its append time in Unix
//	                               // microseconds.
//	Key, ID uint64                 // Key and ID are the hashes of its key and its transaction ID, as open messages
//	                               // store them.
//	Size int64                     // Size is that of its payload and metadata.
type Announcement = delivery.Announcement

// TracedPush is what a traced push appended to one partition.
//
//	TraceID trace.TraceID
//	SpanID trace.SpanID
//	First, Last int64              // First and Last are the offsets of its records.
type TracedPush = contract.TracedPush

// Message is one delivered record. Payload, TransactionID and ProducerSub must not be changed: they are shared
// with other readers.
//
//	ID uuid.UUID
//	TransactionID string
//	TraceID uuid.UUID              // TraceID is the zero UUID when there is none.
//	ProducerSub string
//	CreatedAt time.Time
//	Payload []byte
//	Metadata segment.Metadata
type Message = contract.Message

// Options are a queue's settings. It has a field for each queue option in docs/reference/options.md, such as
// LeaseTime for leaseTime. EverEncrypted says that encryption has been on at some time.
//
//	options.Options
//	ProducerWindow() time.Duration // ProducerWindow is how long the batches of idempotent producers are recognized.
//	                               // It is 0 for a queue that has not been used through the Kafka protocol.
//	TopicSettings() string         // TopicSettings returns the JSON text of the settings that Kafka clients have
//	                               // declared, or nothing.
type Options = contract.Options

// PopRequest asks for messages of one partition (Pinned), of one queue, or of all queues with the given
// namespace and task (Discovery).
//
//	Tenant uuid.UUID
//	Queue string
//	Partition string
//	Pinned bool
//	Discovery bool
//	Namespace *string              // Namespace and Task select the queues of a Discovery. Nil matches any.
//	Task *string
//	Group string                   // Group is empty for queue mode.
//	Batch int                      // Batch caps the messages of the whole answer; below 1 counts as 1.
//	Partitions int                 // Partitions caps how many partitions one answer may claim; 0 and below mean no
//	                               // cap.
//	MaxBytes int                   // MaxBytes lowers the size limit of the answer when positive. It counts whole
//	                               // segments, and a pop always gets one.
//	Wait bool                      // Wait makes a pop that finds nothing wait for up to Timeout.
//	Timeout time.Duration
//	AutoAck bool                   // AutoAck completes the messages on delivery, without a lease.
//	LeaseSeconds int               // LeaseSeconds overrides the queue's lease time when positive.
//	SubscriptionMode string        // SubscriptionMode is where a new group starts: "new" or "all". Empty means the
//	                               // broker's default.
//	SubscriptionFrom string        // SubscriptionFrom overrides it with "now" or an ISO 8601 time.
//	Conflation *bool               // Conflation asks for only the newest message of each partition. The group's first
//	                               // pop stores the choice, and later pops cannot change it.
//	BatchDefault bool              // BatchDefault and PartitionsDefault say that the request did not name the number:
//	                               // Batch and Partitions hold the defaults, and the group's policy may put others in
//	                               // their place.
//	PartitionsDefault bool
//	Autopilot bool                 // Autopilot lets the broker choose what the request did not name.
//	Consumer Consumer              // Consumer is cached with the lease, for LeasedTo.
//	Delivery Delivery              // Delivery must be the group's mode, and sets it on the group's first pop. Empty
//	                               // means PerPartition.
//	PerKey int                     // PerKey is how many consecutive messages of one key a PerKey lease may hold;
//	                               // below 1 counts as 1.
//	Tasks string                   // Tasks limits a pop of an app's group to the jobs of some tasks. It has the first
//	                               // 6 characters of the base64url SHA-256 of each name, sorted and joined. Empty
//	                               // means all. A Pinned pop ignores it.
type PopRequest = contract.PopRequest

// Consumer identifies the sender of a pop.
//
//	Address string                 // Address is the remote address of the connection, which may be a proxy's.
//	ForwardedFor string            // ForwardedFor is the origin that a proxy or the client reports.
//	UserAgent string               // UserAgent names the client library.
//	Subject string                 // Subject is that of the token.
//	Name string                    // Name is what the process calls itself, if it says so.
type Consumer = contract.Consumer

// Delivery is what a consumer group's leases hold.
//
//	string
type Delivery = contract.Delivery

// SealedError means that this broker cannot decrypt stored data. Its text has the key's ID and no secret.
//
//	Code string                    // Code is CodeNoKey, CodeKeyMissing or CodeTampered.
//	Queue string
//	Key string                     // Key is the id of the key that the data names.
//	ClientText() string            // ClientText is what a client is told.
//	Error() string
//	Unwrap() error
type SealedError = contract.SealedError

// Totals counts the requests and messages of a broker since its start.
//
//	PushRequests, PushMessages int64
//	PopRequests, PopMessages int64
//	AckRequests, AckMessages int64
type Totals = process.Totals

// QueueActivity has the counts of one queue for a period.
//
//	metricrows.QueueActivity
type QueueActivity = process.QueueActivity

// QueueDefaults are the options that new queues start with. The zero value has none.
type QueueDefaults = catalog.QueueDefaults

// StorageConflictError refuses options that conflict with tiered storage.
//
//	Code string                    // Code is "object_store_required" or "storage_conflict".
//	Brokers []string               // Brokers has the names and versions of the live brokers that cannot read from the
//	                               // object store.
//	Error() string                 // Error names the conflict and its remedy.
//	Unwrap() error                 // Unwrap returns an *InvalidOptionError, for protocols that do not tell a conflict
//	                               // from an invalid value.
type StorageConflictError = catalog.StorageConflictError

// Accepted is a message that got its ID before it was stored, such as a spooled push.
//
//	PushItem
//	Tenant uuid.UUID
//	ID uuid.UUID
//	ProducerSub string
//	QueueID int64                  // QueueID, if set, pins the message to that row of the queue table. If the row has
//	                               // been deleted, Append returns a *QueuesGoneError instead of creating the queue or
//	                               // using a later one of the same name.
type Accepted = commit.Accepted

// QueuesGoneError means that Append stored nothing, because the queues of pinned messages have been deleted.
//
//	Indexes []int                  // Indexes are those of the affected messages, in ascending order.
//	Error() string                 // Error implements error.
type QueuesGoneError = commit.QueuesGoneError

// Batching describes how requests have shared flushes (group commits) since the start.
//
//	Ops []BatchedOp
//	Flushes int64
//	FlushTime time.Duration
//	Lanes, InFlight, Waiting int64 // Lanes is the number of lanes. InFlight counts the running flushes, and Waiting
//	                               // the requests that are queued for one.
//	FillWaits int64                // FillWaits is how many pops waited for a fuller batch, FillWait for how long
//	                               // together.
//	FillWait time.Duration
//	Targeted, Wildcard int64       // Targeted pops name their partition, Wildcard ones do not.
type Batching = commit.Batching

// BatchedOp counts, for "push", "pop" or "ack", the flushes that carried any, and the items that they carried.
//
//	Op string
//	Batches, Items int64
type BatchedOp = commit.BatchedOp

// IDLookup finds out which items a push would drop as duplicates, without storing any. StartLookup checks the cached
// deduplication windows, and FinishLookups checks what has been appended beyond them.
//
//	Cached(index int) bool         // Cached reports whether StartLookup found the item at the index to be a
//	                               // duplicate. FinishLookups confirms that.
//	CheckRoom() error              // CheckRoom returns a fault.QueueFull if the lookup has new items for a full
//	                               // queue.
//	Original(index int) Original   // Original returns the message that the item at the index repeats. It is valid
//	                               // after FinishLookups.
type IDLookup = commit.IDLookup

// Original is the stored message that an item repeats. The zero value means that there is none.
//
//	Found bool                     // Found is set if there is such a message.
//	Uncommitted bool               // Uncommitted is set if the transaction of FinishLookups has appended it.
//	MessageID uuid.UUID            // MessageID is derived from the message's position.
type Original = commit.Original

// PushItem is one message of a push. Payload is copied before Push returns. It is validated JSON, unless Metadata has
// an encoding.
//
//	Queue string                   // Queue and Partition are created if they do not exist.
//	Partition string
//	Payload []byte
//	TransactionID string           // TransactionID identifies the message for deduplication and acks.
//	HasTransactionID bool          // HasTransactionID tells an empty transaction id, taken literally, from an absent
//	                               // one.
//	TraceID uuid.UUID              // TraceID is kept with the message; only transactions set it.
//	Metadata segment.Metadata      // Metadata is copied before Push returns. With ByKey, the hash of its key replaces
//	                               // Partition.
//	ByKey bool
//	Decrypted bool                 // Decrypted marks a payload that was stored encrypted until now, such as a
//	                               // timer's. Append keeps it encrypted if its queue replaces a deleted encrypted
//	                               // queue, or is the retry queue of an encrypted one.
//	NeedsWire() bool               // NeedsWire reports whether a release that ignores the wire members would misread
//	                               // or misroute the item.
type PushItem = commit.PushItem

// PushStatus is the outcome of one item.
//
//	string
type PushStatus = commit.PushStatus

// PushResult is the result of the item at the same index. Without a transaction ID of its own, a message has its
// MessageID as that.
//
//	MessageID uuid.UUID
//	TransactionID string
//	Status PushStatus
//	Reason string                  // Reason is the text of Cause if retrying cannot help, and empty otherwise.
//	Cause fault.Cause              // Cause is set for every failed item. See also NotStored and OutcomeUnknown.
//	NotStored() bool               // NotStored reports that the item failed and that this push certainly did not
//	                               // store it.
//	OutcomeUnknown() bool          // OutcomeUnknown reports that the item failed but may have been stored. Retry it
//	                               // with the same transaction ID.
type PushResult = commit.PushResult

// ProduceRequest holds batches for one numbered partition of an existing queue.
//
//	Tenant uuid.UUID               // Tenant owns the queue.
//	Queue string                   // Queue is never created.
//	Partition int                  // Partition must be below the queue's keyPartitions.
//	Batches []ProduceBatch         // Batches are appended in this order.
type ProduceRequest = produce.ProduceRequest

// ProduceBatch is some records that get consecutive offsets.
//
//	Segments []*segment.Builder    // Segments hold at least one record each, without transaction IDs. They belong to
//	                               // the broker from then on.
//	Format int16                   // Format is the lowest record format that holds the records.
//	Producer int64                 // Producer is the ID of an idempotent producer, or negative for none.
//	Epoch int16                    // Epoch rises when the producer starts its sequence again.
//	Sequence int32                 // Sequence is the producer's number of the first record.
type ProduceBatch = produce.ProduceBatch

// Produced is the result of one batch.
//
//	Offset int64                   // Offset is that of the first record. For a repeated batch, it is that of the
//	                               // original.
//	Err error                      // Err is ErrOutOfOrder or ErrProducerEpoch if the batch was refused.
type Produced = produce.Produced

// AutopilotMode says what becomes of the autopilot's choices.
//
//	string
type AutopilotMode = dispatch.AutopilotMode

// Piloted has the limits that the autopilot chose for a pop. FillWait is how long the pop could wait for a full batch.
//
//	Partitions int
//	Batch int
//	FillWait time.Duration
type Piloted = dispatch.Piloted

// CycleAck acknowledges the batch that a cycle has processed. Unless OK is set, the whole batch is delivered again.
//
//	Lease string
//	OK bool
//	Count int64
//	TransactionID string           // TransactionID is that of the last message that Count includes, or empty. It
//	                               // keeps a retried cycle from completing further messages.
//	OnlyCounted bool               // OnlyCounted keeps a release from completing more than Count messages.
type CycleAck = ack.CycleAck

// ExtendResult tells how many cursors a lease extension renewed and the earliest of their new expiries.
//
//	Renewed int
//	ExpiresAt time.Time
type ExtendResult = ack.ExtendResult

// AckStatus is a consumer's verdict on a message.
//
//	uint8
type AckStatus = ack.AckStatus

// AckItem names a message by partition and transaction id. PartitionID and Lease are text as the client sent them.
//
//	TransactionID string
//	PartitionID string
//	Status AckStatus
//	Lease string                   // Lease is empty for an ack that is not checked against a lease.
//	Error string                   // Error describes a failure, and is stored with a dead letter.
//	Delay *time.Duration           // Delay, if not nil, replaces the queue's back-off after AckFailed or AckRetry. It
//	                               // is capped at MaxRetryDelay.
//	PreferQueueBackoff bool        // PreferQueueBackoff, with AckFailed, applies Delay only if the queue has no
//	                               // back-off.
//	RetryLimit *int                // RetryLimit, if not nil, replaces the queue's for AckFailed. Partition delivery
//	                               // ignores it.
//	Sequential bool                // Sequential, on a negative ack, says that the later messages of the lease were
//	                               // not started. Failures and delivery attempts are then counted for this message
//	                               // alone. With key or message delivery, it matters only on AckRetry, and says that
//	                               // this message was not started either.
//	Offset *int64                  // Offset, if not nil, selects among messages with the same transaction ID.
//	                               // Partition delivery ignores it.
//	Result string                  // Result is validated JSON text of at most 64 KiB, or empty. It is stored if the
//	                               // ack holds the lease and settles the message, and the group has history.
type AckItem = ack.AckItem

// AckResult is the result of the item at the same index. Error is empty on success.
//
//	Success bool
//	Error string
//	LeaseReleased bool             // LeaseReleased says that the request has ended the lease.
//	DLQ bool                       // DLQ says that the message was dead-lettered.
//	Noop bool                      // Noop says that the message had been completed before.
//	Conflated bool                 // Conflated marks accepted acks of a conflating group.
//	Skipped int64                  // Skipped is the number of older messages that such an ack moved the group past.
//	Cause fault.Cause              // Cause is set if the ack could not be processed. It is zero for one that was
//	                               // rejected, for example for an expired lease.
//	ResultStored bool              // ResultStored says that the item's Result is in the group's history.
type AckResult = ack.AckResult

// PopAnswer is the response to a pop. It has at least one part, unless the pop or its group conflates. Call Release
// once it has been written.
//
//	Lease uuid.UUID                // Lease is the zero UUID with AutoAck.
//	Group string
//	Parts []PopPart
//	Conflation bool                // Conflation says that each part holds only the newest message of its partition,
//	                               // ConflationConflict that the request said otherwise of the group than what is
//	                               // stored.
//	ConflationConflict bool
//	Paused bool                    // Paused says that there is nothing because pops are paused; only conflating pops
//	                               // are told.
//	Autopilot *Piloted             // Autopilot is set where the autopilot has chosen.
//	Delivery Delivery              // Delivery is PerKey or PerMessage, and empty for partition delivery.
//	NothingWaits bool              // NothingWaits says that no other message of such a group was known to wait, for a
//	                               // consumer, its key or a limit.
//	Waited time.Duration           // Waited is a lower bound for the time from the pop's arrival to the start of its
//	                               // lease.
//	Release()                      // Release frees the memory that is reserved for the response. It may be called
//	                               // more than once.
type PopAnswer = pop.PopAnswer

// PopPart has the messages of one partition, in offset order.
//
//	Queue string
//	Partition string
//	PartitionID uuid.UUID          // PartitionID names the partition in acks.
//	Attempt int                    // Attempt is the delivery number of the first Repeated messages. The others are
//	                               // delivered for the first time.
//	Repeated int
//	Messages []Message
//	Offsets []int64                // Offsets and Attempts have one entry for each message with key or message
//	                               // delivery, and are nil otherwise.
//	Attempts []int
//	Uncounted map[int]int          // Uncounted has, by the index of a message, the number of its earlier deliveries
//	                               // that did not end in a failed ack, such as snoozes. It omits zeros, and is nil
//	                               // with partition delivery.
//	AttemptOf(i int) int           // AttemptOf returns which delivery it is of the message at the index.
type PopPart = pop.PopPart

// AppendRequest holds accepted messages of any tenants and queues.
//
//	Messages []Accepted
//	KeepDuplicates bool            // KeepDuplicates skips deduplication. Later pushes are still checked against these
//	                               // messages.
//	NoWait bool                    // NoWait fails with fault.Contention instead of waiting for a lock that is held
//	                               // for long.
//	IgnoreSizeLimit bool           // IgnoreSizeLimit is for messages that have been acknowledged. Otherwise a full
//	                               // queue gives a *QueuesFullError.
//	RecordPlaces bool              // RecordPlaces lets the status of a job find these messages by their IDs.
//	Placed func(index int, partition, offset int64) // Placed, if set, gets the partition's row ID and the offset of
//	                               // each message, before each call of Claim.
//	Prepare func(*pgx.Batch)       // Prepare, if set, adds statements to the first round trip of each attempt, after
//	                               // those that lock the partitions. Their results are there when Claim runs.
//	Claim func(context.Context, *pg.BundleTx) error // Claim runs in the transaction, after the partitions are locked.
//	                               // It must fail if the messages have been appended before: that makes a retry safe.
//	                               // It may run several times. Its error rolls the transaction back and is returned
//	                               // by Append.
type AppendRequest = txn.AppendRequest

// Rider is a further write that commits or rolls back with a transaction.
//
//	Apply(context.Context, *pg.BundleTx) error // Apply runs after the partitions and cursors are locked, once for
//	                               // each attempt. It rejects the transaction with a *Rollback.
//	Committed()                    // Committed is called after the commit.
type Rider = txn.Rider

// QueuesFullError means that Append stored nothing, because queues have reached their maxBytes.
//
//	Queues []pg.QueueName          // Queues has each of them once.
//	Error() string                 // Error describes one of the queues.
//	Unwrap() error                 // Unwrap returns the fault.Cause.
type QueuesFullError = txn.QueuesFullError

// StreamQuery describes a stream query for RegisterStream.
//
//	txnstore.StreamQuery
type StreamQuery = txn.StreamQuery

// StreamRegistration is the result of RegisterStream.
//
//	txnstore.StreamRegistration
type StreamRegistration = txn.StreamRegistration

// StateRow is one key of a query's state.
//
//	txnstore.StateRow
type StateRow = txn.StateRow

// StateRequest asks for rows of a query's state in one partition. Empty fields select all.
//
//	Tenant uuid.UUID
//	QueryID string
//	PartitionID string
//	Keys []string
//	Prefix string
//	RipeUpTo *float64              // RipeUpTo selects the values whose member windowEnd is at most this.
type StateRequest = txn.StateRequest

// Cycle is one step of a stream query on one partition: state, sink pushes and the source's ack in one transaction.
//
//	Tenant uuid.UUID
//	ProducerSub string
//	QueryID string
//	PartitionID string
//	Group string
//	State []StateOp
//	Pushes []PushItem
//	Ack *CycleAck
//	Release bool                   // Release ends the lease after a good ack; without it the cursor moves by Count
//	                               // records and the rest stays leased.
type Cycle = txn.Cycle

// StateOp stores a value under a key, or deletes the key when Value is nil.
//
//	Key string
//	Value []byte
type StateOp = txn.StateOp

// CycleAnswer is what a committed cycle did.
//
//	Queue string
//	Pushed []CyclePush
//	Count int64
//	LeaseReleased bool
type CycleAnswer = txn.CycleAnswer

// CyclePush is what became of the items of one partition. Base is the offset of the first that was stored, -1 when all
// were duplicates.
//
//	Queue string
//	Partition string
//	Base int64
type CyclePush = txn.CyclePush

// Operation is one step of a transaction: a push, or an ack in the name of Group.
//
//	Push *PushItem
//	Ack *AckItem
//	Group string
type Operation = txn.Operation

// Transaction is pushes and acks that happen together or not at all.
//
//	Tenant uuid.UUID
//	ProducerSub string
//	Operations []Operation
//	RequiredLeases []string        // RequiredLeases stand for acks that name no lease.
//	Riders []Rider                 // Riders are applied in order. All transactions must list them in the same order
//	                               // of tables.
type Transaction = txn.Transaction

// OperationResult is the result of the operation at the same index. Duplicate marks a push that repeats the transaction
// ID of an earlier one in the same transaction, and has that one's MessageID.
//
//	TransactionID string
//	MessageID uuid.UUID
//	Duplicate bool
//	DLQ bool
//	ResultStored bool              // ResultStored says that the ack's Result is in the group's history.
type OperationResult = txn.OperationResult

// ConfigureRequest creates a queue or changes its options. Options holds what the request sent: a nil value
// sets an option back to its default, an absent key keeps it. Replace sets the absent ones back too, unless that
// would turn encryption off, delete data sooner or let duplicates in.
//
//	Tenant uuid.UUID
//	Queue string
//	Namespace *string
//	Task *string
//	Options map[string]any
//	Replace bool
//	IfVersion int64                // IfVersion, when not zero, makes the call fail with ErrVersionConflict unless the
//	                               // stored options have it.
//	CreateOnly bool                // CreateOnly makes the call fail with ErrQueueExists instead of changing a queue.
//	RefuseUnused bool              // RefuseUnused makes the call fail if it changes an option that exists only for
//	                               // Queen's configurations.
//	RequireKey bool                // RequireKey makes the call fail if it turns encryption on and this broker has no
//	                               // key.
type ConfigureRequest = manage.ConfigureRequest

// ConfigureAnswer is the stored state after the call.
//
//	QueueID uuid.UUID
//	Namespace string
//	Task string
//	Options map[string]any         // Options holds every option key this build knows.
//	OptionsVersion int64
//	Ignored []string               // Ignored lists sent keys that this build does not know.
//	Warnings []string              // Warnings name the options that have no effect, each with its remedy.
type ConfigureAnswer = manage.ConfigureAnswer

// DeclaredQueue is a queue's configuration.
//
//	Name string                    // Name is the queue's name.
//	Options map[string]any         // Options has every option, and namespace and task.
//	Version int64                  // Version is zero for a queue that does not exist.
//	HasProtocolSettings bool       // HasProtocolSettings says that Kafka or SQS clients have stored settings that are
//	                               // not options.
type DeclaredQueue = manage.DeclaredQueue

// DeclaredGroup is a consumer group's configuration.
//
//	Queue, Name string             // Queue and Name identify the group.
//	Settings GroupSettings         // Settings have no Delivery while the group's first pop can still choose it.
//	Registered bool                // Registered is false for a group that reads only the partitions that it names.
//	Conflation bool                // Conflation is fixed by the group's first pop.
type DeclaredGroup = manage.DeclaredGroup

// GroupPreview is what ConfigureGroup would do.
//
//	Exists bool                    // Exists is false if the group would be created.
//	Before, After GroupSettings    // Before and After are as in DeclaredGroup.
type GroupPreview = manage.GroupPreview

// GroupSettings are the settings of one consumer group on one queue.
//
//	Delivery Delivery              // Delivery is the group's mode.
//	MaxInFlight int                // MaxInFlight limits the leased messages over all consumers and brokers. Zero
//	                               // means no limit.
//	RatePerSecond float64          // RatePerSecond limits deliveries over all brokers. Zero means no limit.
//	Paused bool                    // Paused keeps the group's pops empty.
//	Topics []string                // Topics are patterns for the waggle-topic header. A group without any receives
//	                               // all topics.
//	Filter string                  // Filter is an RFC 9535 logical expression that messages must satisfy, or empty.
//	MaxOpen int                    // MaxOpen limits the messages that are leased, waiting for a retry or waiting
//	                               // behind their key. Zero means MaxOpenMessages.
//	Fair bool                      // Fair splits each pop evenly over the partitions with work.
//	MaxInFlightPerPartition int    // MaxInFlightPerPartition limits the leased messages of each partition. Zero means
//	                               // no limit.
//	HistorySeconds int             // HistorySeconds is how long attempts, results and progress are kept. Zero keeps
//	                               // none.
type GroupSettings = manage.GroupSettings

// InvalidFilterError refuses a group's topics or filter.
//
//	filter.Error
type InvalidFilterError = manage.InvalidFilterError

// ConfigureGroupRequest changes the settings that are not nil.
//
//	Tenant uuid.UUID               // Tenant owns the queue.
//	Queue string                   // Queue is created if it does not exist.
//	Group string                   // Group is created if it does not exist. It is empty for queue mode.
//	SubscriptionMode string        // SubscriptionMode is as in a pop. Empty or "auto" lets the first pop choose.
//	SubscriptionFrom string        // SubscriptionFrom is the time from which a new group starts, as in a pop.
//	Delivery *Delivery             // Delivery sets or changes the mode.
//	MaxInFlight *int               // MaxInFlight needs key or message delivery.
//	RatePerSecond *float64         // RatePerSecond may be a fraction.
//	Paused *bool                   // Paused pauses or resumes the group.
//	Topics *[]string               // Topics replaces the topic patterns. An empty list removes them.
//	Filter *string                 // Filter replaces the filter expression. An empty one removes it.
//	MaxOpen *int                   // MaxOpen is at most 5,000,000, and 0 for the default. It and the next three need
//	                               // key or message delivery.
//	Fair *bool                     // Fair switches fairness between partitions on or off.
//	MaxInFlightPerPartition *int   // MaxInFlightPerPartition is 0 for no limit.
//	HistorySeconds *int            // HistorySeconds is at most 30 days.
//	Expected *GroupSettings        // Expected, if set, has the Topics and Filter that the group must have. Delivery
//	                               // then changes no mode.
type ConfigureGroupRequest = manage.ConfigureGroupRequest

// SeekRequest moves the cursors of a group.
//
//	Tenant uuid.UUID
//	Queue string
//	Group string                   // Group is empty for queue mode.
//	Partition *string              // Partition limits the seek to one partition.
//	ToEnd bool                     // ToEnd skips all messages. Otherwise the group continues with the first one that
//	                               // was appended at or after At.
//	At time.Time
//	Offset *int64                  // Offset, if set, is the next message to deliver, and replaces ToEnd and At. It is
//	                               // limited to the end of the partition.
type SeekRequest = manage.SeekRequest

// GroupDeletion is what a deletion of a group removed.
//
//	Cursors int
//	Registration bool              // Registration says that the group itself was deleted, not only its cursors.
type GroupDeletion = manage.GroupDeletion

// OpenMessageRef names an open message of a group with key or message delivery.
//
//	Tenant uuid.UUID               // Tenant owns the queue.
//	Queue, Partition, Group string // Queue and Partition are names. Group is empty for queue mode.
//	Offset int64                   // Offset is the message's position in the partition.
type OpenMessageRef = manage.OpenMessageRef

// ReplayRequest names a dead letter, by its own id or by its message. Queue and Partition, where they are not nil, say
// where it goes instead of where it came from.
//
//	Tenant uuid.UUID
//	ID string
//	PartitionID string
//	TransactionID string
//	Queue *string
//	Partition *string
//	Scope ReplayScope              // Scope defaults to ScopeGroup, or to ScopeQueue if Queue names another queue.
//	                               // ScopeGroup allows neither Queue nor Partition.
//	Restart bool                   // Restart forgets the steps of a task's job. It fails with pg.ErrNotFinalized
//	                               // before the upgrade is finalized.
type ReplayRequest = manage.ReplayRequest

// Replayed describes a replayed dead letter. As and Offset are those of the message to be delivered. Duplicate says
// that an earlier replay had appended it.
//
//	ID int64
//	Queue string
//	Partition string
//	Group string
//	TransactionID string
//	Scope ReplayScope              // Scope is the one that was applied.
//	As PushResult
//	Offset int64
//	Duplicate bool
type Replayed = manage.Replayed

// ReplayScope says who receives a replayed dead letter.
//
//	string
type ReplayScope = manage.ReplayScope

// ReplayManyRequest selects the dead letters of one queue.
//
//	Tenant uuid.UUID               // Tenant owns the queue.
//	Queue string                   // Queue is required.
//	Group *string                  // Group, if not nil, selects one consumer group.
//	ErrorContains string           // ErrorContains selects dead letters whose error has this text. Case matters.
//	From, To time.Time             // From and To, if not zero, select dead letters that failed at or after From, and
//	                               // before To.
//	Limit int                      // Limit is the most dead letters to replay. Zero and values above MaxReplayBatch
//	                               // mean MaxReplayBatch.
//	Scope ReplayScope              // Scope defaults to ScopeGroup.
//	DryRun bool                    // DryRun counts without replaying.
//	Task string                    // Task selects dead letters by the header waggle-task. One call then scans only a
//	                               // part of them.
//	After string                   // After is the NextAfter of the previous call with this Task.
//	Restart bool                   // Restart is as in ReplayRequest.
type ReplayManyRequest = manage.ReplayManyRequest

// ReplayCounts is the result of ReplayMany.
//
//	Replayed int                   // Replayed is the number of dead letters that were replayed. It is 0 for a dry
//	                               // run.
//	Remaining int                  // Remaining is the number of dead letters that still match. With a Task, it covers
//	                               // only the scanned part.
//	Unreadable int                 // Unreadable counts those whose task or error could not be compared, because they
//	                               // could not be decrypted.
//	NextAfter string               // NextAfter continues the scan for a Task. It is empty at the end.
type ReplayCounts = manage.ReplayCounts

// TraceRequest is an event that a client attaches to a message. Data is validated JSON.
//
//	Tenant uuid.UUID
//	PartitionID string
//	TransactionID string
//	Group string                   // Group is empty for queue mode.
//	EventType string
//	Data []byte
//	Names []string                 // Names are labels by which the event can be found.
type TraceRequest = manage.TraceRequest

// TopicRequest creates or changes a topic.
//
//	Tenant uuid.UUID               // Tenant owns the topic.
//	Name string                    // Name is the queue's name.
//	Change func(current Options) (map[string]any, error) // Change returns the options to set, given the current ones.
//	                               // It runs under the queue's lock, perhaps several times, and its error is returned
//	                               // unchanged. Nil sets none.
//	ValidateOnly bool              // ValidateOnly makes every check, and stores nothing.
type TopicRequest = topic.TopicRequest

// ChangedEntry asks which partitions of a queue were written to at or after Since, by name, after the one named After.
//
//	Queue string
//	Since time.Time
//	After *string
//	Limit int
type ChangedEntry = topic.ChangedEntry

// ChangedAnswer answers the entry at the same index. More says that further partitions follow.
//
//	Problem FetchProblem
//	Partitions []ChangedPartition
//	More bool
type ChangedAnswer = topic.ChangedAnswer

// ChangedPartition is a partition that was written to. Last is its newest offset, Start the lowest retained one.
//
//	Name string
//	Last int64
//	Start int64
//	WrittenAt time.Time
type ChangedPartition = topic.ChangedPartition

// Changes is the result of Changed. No write from before Safe can still become visible. Degraded says that a long
// transaction holds Safe back.
//
//	Safe time.Time
//	Degraded bool
//	Entries []ChangedAnswer
type Changes = topic.Changes

// FetchRequest reads logs by offset, without a cursor. It waits up to MaxWait until MinBytes of payload are there.
//
//	Tenant uuid.UUID
//	Entries []FetchEntry
//	MaxWait time.Duration
//	MinBytes int
type FetchRequest = topic.FetchRequest

// FetchEntry asks for records of one partition from Offset on, as many as fit MaxBytes of payload, but one at least.
//
//	Queue string
//	Partition string
//	Offset int64
//	MaxBytes int
//	Verify bool                    // Verify asks for LogDiverged if the records below Offset are no longer those that
//	                               // the reader has seen.
//	LastMillis int64               // LastMillis is the Fetched.LastMillis that came with Offset, or zero if the
//	                               // reader has none. It needs Verify.
type FetchEntry = topic.FetchEntry

// FetchProblem says why an entry brought nothing.
//
//	string
type FetchProblem = topic.FetchProblem

// Fetched answers an entry at the same index. High is the offset that the next record will get, Start the lowest
// retained one; they are equal when nothing is retained.
//
//	Records []FetchedRecord
//	High int64
//	Start int64
//	Problem FetchProblem
//	Cause fault.Cause              // Cause is set with StorageError.
//	Next int64                     // Next is the offset at which to continue: after the last record, and after any
//	                               // removed records that were passed.
//	LastMillis int64               // LastMillis is when the last record before Next was appended, in Unix
//	                               // milliseconds. It is set only for an entry with Verify, and is zero if it is
//	                               // unknown.
type Fetched = topic.Fetched

// FetchedRecord is a message and its place.
//
//	Offset int64
//	Message
type FetchedRecord = topic.FetchedRecord

// TopicSummary is what Kafka clients learn of a queue from Metadata.
//
//	Name string                    // Name is the queue's name.
//	ID uuid.UUID                   // ID is the queue's opaque ID.
//	Partitions int                 // Partitions is the queue's keyPartitions.
//	Marked bool                    // Marked says that the queue has been used through the Kafka protocol.
//	Replicas int                   // Replicas is the declared replication factor, or 1. It has no effect.
type TopicSummary = topic.TopicSummary

// TopicDetails is a topic with its queue's options.
//
//	TopicSummary
//	Options Options                // Options has defaults for what was never set.
type TopicDetails = topic.TopicDetails

// TopicPartition names a partition as the Kafka protocol does.
//
//	Topic string                   // Topic is the name of a queue.
//	Partition int                  // Partition is a number below the queue's keyPartitions.
type TopicPartition = topic.TopicPartition

// OffsetQuery asks for the ends of a partition.
//
//	TopicPartition
//	Since time.Time                // Since, unless it is zero, also asks for the first offset that was appended at or
//	                               // after it.
type OffsetQuery = topic.OffsetQuery

// TopicOffsets answers an OffsetQuery.
//
//	Err error                      // Err is ErrUnknownTopic or a temporary failure. The other fields are then
//	                               // meaningless.
//	Start, High int64              // Start is the lowest retained offset, and High the offset of the next record.
//	Found int64                    // Found is the offset for Since, and FoundAt when it was appended. FoundAt is zero
//	                               // if there is none.
//	FoundAt time.Time
type TopicOffsets = topic.TopicOffsets

// TopicLookup is Broker.UseTopic or Broker.PeekTopic.
//
//	func(ctx context.Context, tenant uuid.UUID, name string, partition int) (Topic, error)
type TopicLookup = topic.TopicLookup

// Topic is a queue as the Kafka protocol sees it.
//
//	QueueID int64                  // QueueID is the ID of the queue's row. A queue that is deleted and created again
//	                               // has a new one.
//	Partitions int                 // Partitions is the queue's keyPartitions.
type Topic = topic.Topic

// TopicFetch reads partitions by offset, for the Kafka protocol.
//
//	Tenant uuid.UUID               // Tenant owns the topics.
//	Entries []TopicFetchEntry      // Entries are served in order until MaxBytes is reached.
//	MaxBytes int                   // MaxBytes is the size after which no further segment is read.
//	MinBytes int                   // MinBytes is the size that ends the wait.
//	MaxWait time.Duration          // MaxWait is how long to wait for MinBytes.
//	Peek bool                      // Peek leaves the queues unmarked, for a read whose records reach no client.
type TopicFetch = topic.TopicFetch

// TopicFetchEntry asks for the records of one partition.
//
//	TopicPartition
//	Offset int64                   // Offset is the first offset that is wanted.
//	MaxBytes int                   // MaxBytes is the size after which no further segment of this partition is read.
type TopicFetchEntry = topic.TopicFetchEntry

// TopicLog answers a TopicFetchEntry.
//
//	Err error                      // Err is ErrUnknownTopic, ErrOffsetOutOfRange, ErrUnreadable or a temporary
//	                               // failure.
//	Start, High int64              // Start is the lowest retained offset, and High the offset of the next record.
//	Runs []LogRun                  // Runs are in order. Each begins with a record that is not removed.
//	Next int64                     // Next is where to continue. Every offset from the requested one up to Next is in
//	                               // Runs or was removed.
type TopicLog = topic.TopicLog

// LogRun is the records of a segment from the position From on. Its memory is shared, and must not be modified.
//
//	Segment segment.Segment        // Segment may hold removed records.
//	Base int64                     // Base is the offset of the segment's first record.
//	From int                       // From is the position of the first record that was asked for.
//	CreatedAt time.Time            // CreatedAt is when the segment was appended.
type LogRun = topic.LogRun

// SQSChange is what an SQS action stores in a queue's options.
//
//	Options map[string]any         // Options are merged as by Configure.
//	Settings json.RawMessage       // Settings replaces the object "sqs".
type SQSChange = sqs.SQSChange

// SQSHandleChange deletes a received message, or changes when it becomes visible again. With PerMessage delivery, both
// also work after the lease has expired, until the message is received again.
//
//	Handle string                  // Handle is from an SQSMessage.
//	Delete bool                    // Delete settles the message.
//	Visibility time.Duration       // Visibility counts from now, and may be zero.
type SQSHandleChange = sqs.SQSHandleChange

// SQSOutcome is what became of an SQSHandleChange.
//
//	uint8
type SQSOutcome = sqs.SQSOutcome

// SQSCounts are the numbers that SQS's GetQueueAttributes reports.
//
//	pg.SQSCounts
type SQSCounts = sqs.SQSCounts

// SQSMove moves received messages to a dead-letter queue.
//
//	Source SQSQueue                // Source is the queue from which the messages were received.
//	Target string                  // Target names another queue of the same tenant. It is never created.
//	Messages []SQSMessage          // Messages are from one receive, and keep their order. The caller may have
//	                               // replaced their metadata.
//	ByKey bool                     // ByKey is for FIFO queues. It routes the messages that have a key by that key,
//	                               // and gives each message its ID as its transaction ID. That of an SQS send also
//	                               // has a group, so no send to the target can count as a duplicate.
type SQSMove = sqs.SQSMove

// SQSQueue is one version of a queue, for the SQS protocol. The calls that take one never create a queue. Sends and
// receives take effect only if the version is still current, so what a caller decides from it cannot be outdated.
//
//	CountQuery(withTimers bool) pg.SQSCountQuery // CountQuery selects the messages of SQSGroup in this queue. Held
//	                               // timers are counted only with withTimers.
//	EverCompacted() bool           // EverCompacted reports whether compaction may have left gaps in the queue's log.
//	History() pg.History           // History returns the history of the database in which the ID and the version were
//	                               // read.
//	ID() int64                     // ID returns the ID of the queue's row. A queue that is deleted and created again
//	                               // has a new one.
//	Name() string                  // Name returns the queue's name.
//	Options() Options              // Options returns the queue's options.
//	Settings() string              // Settings returns the JSON text of the object "sqs" in the queue's stored
//	                               // options, or nothing.
//	Tenant() uuid.UUID             // Tenant returns the queue's owner.
//	Version() int64                // Version returns the version of the queue's options.
type SQSQueue = sqs.SQSQueue

// SQSReceive asks for messages of the group SQSGroup, which starts at the oldest message.
//
//	Queue SQSQueue                 // Queue is never created.
//	Delivery Delivery              // Delivery is PerKey or PerMessage.
//	Batch int                      // Batch is the most messages to return. With PerKey, one key is exhausted before
//	                               // the next is taken.
//	Visibility time.Duration       // Visibility is the time for which each message is leased. It may be zero.
//	Wait bool                      // Wait lets the call wait for messages until Deadline.
//	Deadline time.Time             // Deadline may have passed.
//	MaxReceives int                // MaxReceives, if positive, is the number of deliveries after which a message is
//	                               // Overdue.
type SQSReceive = sqs.SQSReceive

// SQSMessage is one delivery of a message.
//
//	Message
//	Handle string                  // Handle names the delivery in ChangeSQS, on any broker.
//	Receives int                   // Receives counts the deliveries, this one included.
//	FirstReceivedAt time.Time      // FirstReceivedAt is the time of the first one.
//	Overdue bool                   // Overdue says that Receives is above MaxReceives. The message is leased for long
//	                               // enough to pass it to MoveSQS, whatever the visibility.
type SQSMessage = sqs.SQSMessage

// SQSReceived is the result of a receive. Call Release or GiveBack when the response has been written or has failed.
//
//	Messages []SQSMessage          // Messages are in order within each partition.
//	GiveBack()                     // GiveBack is Release for messages that have not reached the consumer. Their
//	                               // delivery does not count.
//	Release()                      // Release frees the memory that is reserved for the messages.
type SQSReceived = sqs.SQSReceived

// SQSSend holds messages for one version of a queue.
//
//	Queue SQSQueue                 // Queue receives the messages. It is never created.
//	ProducerSub string             // ProducerSub is stored with each message.
//	Items []PushItem               // Items name the queue, and either name a partition or are routed by key.
//	UniqueIDs []string             // UniqueIDs, if not nil, has an ID for each item. An item is then also a duplicate
//	                               // if any partition has received its ID within the deduplication window. Such a
//	                               // send has its own transaction.
type SQSSend = sqs.SQSSend

// SQSSent is the result of the item at the same index.
//
//	ID uuid.UUID                   // ID is the message's ID, or the original's for a duplicate.
//	Err error                      // Err is ErrQueueChanged, or is classified by CauseOf. The item was not stored,
//	                               // unless the outcome is unknown.
type SQSSent = sqs.SQSSent
