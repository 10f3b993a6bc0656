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

// The types that these aliases name have the full comments.

// InvalidOptionError refuses the options of a configure.
type InvalidOptionError = contract.InvalidOptionError

// DeliveryMismatchError refuses a request that does not fit the group's delivery mode.
type DeliveryMismatchError = contract.DeliveryMismatchError

// Rollback is the error of a transaction that was not applied, unless its Cause is fault.OutcomeUnknown.
type Rollback = contract.Rollback

// Hints notifies peer brokers after a commit.
type Hints = contract.Hints

// PushWake is the hint that follows an append.
type PushWake = contract.PushWake

// Announcement is what a peer needs to claim a message without reading it first.
type Announcement = delivery.Announcement

// TracedPush is what a traced push appended to one partition.
type TracedPush = contract.TracedPush

// Message is one delivered record.
type Message = contract.Message

// Options are a queue's settings.
type Options = contract.Options

// PopRequest asks for messages of one partition (Pinned), of one queue, or of all queues with the given namespace and
// task (Discovery).
type PopRequest = contract.PopRequest

// Consumer identifies the sender of a pop.
type Consumer = contract.Consumer

// Delivery is what a consumer group's leases hold.
type Delivery = contract.Delivery

// SealedError means that this broker cannot decrypt stored data.
type SealedError = contract.SealedError

// Totals counts the requests and messages of a broker since its start.
type Totals = process.Totals

// QueueActivity has the counts of one queue for a period.
type QueueActivity = process.QueueActivity

// QueueDefaults are the options that new queues start with.
type QueueDefaults = catalog.QueueDefaults

// StorageConflictError refuses options that conflict with tiered storage.
type StorageConflictError = catalog.StorageConflictError

// Accepted is a message that got its ID before it was stored, such as a spooled push.
type Accepted = commit.Accepted

// QueuesGoneError means that Append stored nothing, because the queues of pinned messages have been deleted.
type QueuesGoneError = commit.QueuesGoneError

// Batching describes how requests have shared flushes (group commits) since the start.
type Batching = commit.Batching

// BatchedOp counts, for "push", "pop" or "ack", the flushes that carried any, and the items that they carried.
type BatchedOp = commit.BatchedOp

// IDLookup finds out which items a push would drop as duplicates, without storing any.
type IDLookup = commit.IDLookup

// Original is the stored message that an item repeats.
type Original = commit.Original

// PushItem is one message of a push.
type PushItem = commit.PushItem

// PushStatus is the outcome of one item.
type PushStatus = commit.PushStatus

// PushResult is the result of the item at the same index.
type PushResult = commit.PushResult

// ProduceRequest holds batches for one numbered partition of an existing queue.
type ProduceRequest = produce.ProduceRequest

// ProduceBatch is some records that get consecutive offsets.
type ProduceBatch = produce.ProduceBatch

// Produced is the result of one batch.
type Produced = produce.Produced

// AutopilotMode says what becomes of the autopilot's choices.
type AutopilotMode = dispatch.AutopilotMode

// Piloted has the limits that the autopilot chose for a pop.
type Piloted = dispatch.Piloted

// CycleAck acknowledges the batch that a cycle has processed.
type CycleAck = ack.CycleAck

// ExtendResult tells how many cursors a lease extension renewed and the earliest of their new expiries.
type ExtendResult = ack.ExtendResult

// AckStatus is a consumer's verdict on a message.
type AckStatus = ack.AckStatus

// AckItem names a message by partition and transaction id.
type AckItem = ack.AckItem

// AckResult is the result of the item at the same index.
type AckResult = ack.AckResult

// PopAnswer is the response to a pop.
type PopAnswer = pop.PopAnswer

// PopPart has the messages of one partition, in offset order.
type PopPart = pop.PopPart

// AppendRequest holds accepted messages of any tenants and queues.
type AppendRequest = txn.AppendRequest

// Rider is a further write that commits or rolls back with a transaction.
type Rider = txn.Rider

// QueuesFullError means that Append stored nothing, because queues have reached their maxBytes.
type QueuesFullError = txn.QueuesFullError

// StreamQuery describes a stream query for RegisterStream.
type StreamQuery = txn.StreamQuery

// StreamRegistration is the result of RegisterStream.
type StreamRegistration = txn.StreamRegistration

// StateRow is one key of a query's state.
type StateRow = txn.StateRow

// StateRequest asks for rows of a query's state in one partition.
type StateRequest = txn.StateRequest

// Cycle is one step of a stream query on one partition: state, sink pushes and the source's ack in one transaction.
type Cycle = txn.Cycle

// StateOp stores a value under a key, or deletes the key when Value is nil.
type StateOp = txn.StateOp

// CycleAnswer is what a committed cycle did.
type CycleAnswer = txn.CycleAnswer

// CyclePush is what became of the items of one partition.
type CyclePush = txn.CyclePush

// Operation is one step of a transaction: a push, or an ack in the name of Group.
type Operation = txn.Operation

// Transaction is pushes and acks that happen together or not at all.
type Transaction = txn.Transaction

// OperationResult is the result of the operation at the same index.
type OperationResult = txn.OperationResult

// ConfigureRequest creates a queue or changes its options.
type ConfigureRequest = manage.ConfigureRequest

// ConfigureAnswer is the stored state after the call.
type ConfigureAnswer = manage.ConfigureAnswer

// DeclaredQueue is a queue's configuration.
type DeclaredQueue = manage.DeclaredQueue

// DeclaredGroup is a consumer group's configuration.
type DeclaredGroup = manage.DeclaredGroup

// GroupPreview is what ConfigureGroup would do.
type GroupPreview = manage.GroupPreview

// GroupSettings are the settings of one consumer group on one queue.
type GroupSettings = manage.GroupSettings

// InvalidFilterError refuses a group's topics or filter.
type InvalidFilterError = manage.InvalidFilterError

// ConfigureGroupRequest changes the settings that are not nil.
type ConfigureGroupRequest = manage.ConfigureGroupRequest

// SeekRequest moves the cursors of a group.
type SeekRequest = manage.SeekRequest

// GroupDeletion is what a deletion of a group removed.
type GroupDeletion = manage.GroupDeletion

// OpenMessageRef names an open message of a group with key or message delivery.
type OpenMessageRef = manage.OpenMessageRef

// ReplayRequest names a dead letter, by its own id or by its message.
type ReplayRequest = manage.ReplayRequest

// Replayed describes a replayed dead letter.
type Replayed = manage.Replayed

// ReplayScope says who receives a replayed dead letter.
type ReplayScope = manage.ReplayScope

// ReplayManyRequest selects the dead letters of one queue.
type ReplayManyRequest = manage.ReplayManyRequest

// ReplayCounts is the result of ReplayMany.
type ReplayCounts = manage.ReplayCounts

// TraceRequest is an event that a client attaches to a message.
type TraceRequest = manage.TraceRequest

// TopicRequest creates or changes a topic.
type TopicRequest = topic.TopicRequest

// ChangedEntry asks which partitions of a queue were written to at or after Since, by name, after the one named After.
type ChangedEntry = topic.ChangedEntry

// ChangedAnswer answers the entry at the same index.
type ChangedAnswer = topic.ChangedAnswer

// ChangedPartition is a partition that was written to.
type ChangedPartition = topic.ChangedPartition

// Changes is the result of Changed.
type Changes = topic.Changes

// FetchRequest reads logs by offset, without a cursor.
type FetchRequest = topic.FetchRequest

// FetchEntry asks for records of one partition from Offset on, as many as fit MaxBytes of payload, but one at least.
type FetchEntry = topic.FetchEntry

// FetchProblem says why an entry brought nothing.
type FetchProblem = topic.FetchProblem

// Fetched answers an entry at the same index.
type Fetched = topic.Fetched

// FetchedRecord is a message and its place.
type FetchedRecord = topic.FetchedRecord

// TopicSummary is what Kafka clients learn of a queue from Metadata.
type TopicSummary = topic.TopicSummary

// TopicDetails is a topic with its queue's options.
type TopicDetails = topic.TopicDetails

// TopicPartition names a partition as the Kafka protocol does.
type TopicPartition = topic.TopicPartition

// OffsetQuery asks for the ends of a partition.
type OffsetQuery = topic.OffsetQuery

// TopicOffsets answers an OffsetQuery.
type TopicOffsets = topic.TopicOffsets

// TopicLookup is Broker.UseTopic or Broker.PeekTopic.
type TopicLookup = topic.TopicLookup

// Topic is a queue as the Kafka protocol sees it.
type Topic = topic.Topic

// TopicFetch reads partitions by offset, for the Kafka protocol.
type TopicFetch = topic.TopicFetch

// TopicFetchEntry asks for the records of one partition.
type TopicFetchEntry = topic.TopicFetchEntry

// TopicLog answers a TopicFetchEntry.
type TopicLog = topic.TopicLog

// LogRun is the records of a segment from the position From on.
type LogRun = topic.LogRun

// SQSChange is what an SQS action stores in a queue's options.
type SQSChange = sqs.SQSChange

// SQSHandleChange deletes a received message, or changes when it becomes visible again.
type SQSHandleChange = sqs.SQSHandleChange

// SQSOutcome is what became of an SQSHandleChange.
type SQSOutcome = sqs.SQSOutcome

// SQSCounts are the numbers that SQS's GetQueueAttributes reports.
type SQSCounts = sqs.SQSCounts

// SQSMove moves received messages to a dead-letter queue.
type SQSMove = sqs.SQSMove

// SQSQueue is one version of a queue, for the SQS protocol.
type SQSQueue = sqs.SQSQueue

// SQSReceive asks for messages of the group SQSGroup, which starts at the oldest message.
type SQSReceive = sqs.SQSReceive

// SQSMessage is one delivery of a message.
type SQSMessage = sqs.SQSMessage

// SQSReceived is the result of a receive.
type SQSReceived = sqs.SQSReceived

// SQSSend holds messages for one version of a queue.
type SQSSend = sqs.SQSSend

// SQSSent is the result of the item at the same index.
type SQSSent = sqs.SQSSent
