package broker

import (
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/manage"
	"waggle/broker/internal/produce"
	"waggle/broker/internal/topic"
	"waggle/broker/internal/txn"
	"waggle/fault"
)

// CauseOf classifies the error of a failed request for clients. An error that it does not recognize is fault.Internal.
func CauseOf(err error) fault.Cause {
	return contract.CauseOf(err)
}

// ErrQueueExists says that a configure with CreateOnly has found the queue.
var ErrQueueExists = contract.ErrQueueExists

// ErrVersionConflict says that a configure named a version of the options which is not the stored one.
var ErrVersionConflict = contract.ErrVersionConflict

// Unavailable wraps an error to say that the database is unavailable. Front ends recognize the result by its method
// Unavailable() bool.
func Unavailable(cause error) error {
	return contract.Unavailable(cause)
}

// ErrNotFound means that the object does not exist, or belongs to another tenant.
var ErrNotFound = contract.ErrNotFound

// ErrNoDeadLetter says that there is no such dead letter, or not any more.
var ErrNoDeadLetter = contract.ErrNoDeadLetter

// ErrUnknownTopic means that a queue does not exist, or that a partition number is not below its keyPartitions.
var ErrUnknownTopic = contract.ErrUnknownTopic

// ErrQueueChanged means that nothing was done, because an SQSQueue is no longer current. Call RefreshSQSQueue.
var ErrQueueChanged = contract.ErrQueueChanged

// ErrInFlightLimit ends a receive without a wait, when its group may lease no more messages.
var ErrInFlightLimit = contract.ErrInFlightLimit

// Rollback reasons, as reported to HTTP clients.
const (
	ReasonDuplicate   = contract.ReasonDuplicate
	ReasonAckRejected = contract.ReasonAckRejected
	ReasonDatabase    = contract.ReasonDatabase
)

// ErrUnknownQueue means that the tenant has no queue of that name.
var ErrUnknownQueue = contract.ErrUnknownQueue

// ErrLimit refuses to create a queue, partition or group beyond the tenant's limit.
var ErrLimit = contract.ErrLimit

// What an operator reads of queues whose data is encrypted. Each is logged once a minute and queue.
const (
	// CodeNoKey: a queue wants encryption and this broker has no key. Nothing is stored.
	CodeNoKey = contract.CodeNoKey
	// CodeKeyMissing: stored data is sealed with a key that this broker does not have. Nothing is handed out.
	CodeKeyMissing = contract.CodeKeyMissing
	// CodeTampered: stored data does not open with the key that it names.
	CodeTampered = contract.CodeTampered
)

// ErrLookupOutdated means that a queue or the database server changed after StartLookup. Start the lookup again.
// CauseOf reports it as contention.
var ErrLookupOutdated = commit.ErrLookupOutdated

// The refusals of a single batch.
var (
	// ErrOutOfOrder means that a batch does not continue its producer's sequence.
	ErrOutOfOrder = produce.ErrOutOfOrder
	// ErrProducerEpoch means that a batch's producer has already written with a higher epoch.
	ErrProducerEpoch = produce.ErrProducerEpoch
)

// ErrStateTooLarge says that more rows match than one answer holds.
var ErrStateTooLarge = txn.ErrStateTooLarge

// ErrDeliveryChange is wrapped by errors that refuse a change of mode because it would skip or repeat a message.
var ErrDeliveryChange = manage.ErrDeliveryChange

// ErrFilterChanged means that a group does not have the filter that a request expects.
var ErrFilterChanged = manage.ErrFilterChanged

// ErrNoPartitions refuses a seek in a queue or partition that does not exist.
var ErrNoPartitions = manage.ErrNoPartitions

// ErrMessageLeased refuses to retry an open message while a consumer holds it.
var ErrMessageLeased = manage.ErrMessageLeased

// ErrKeyedMessages refuses a change of keyPartitions that would break the order of a key.
var ErrKeyedMessages = manage.ErrKeyedMessages

// ErrReplayRefused is wrapped by errors that refuse a replay because of the group's state. The dead letter is kept.
var ErrReplayRefused = manage.ErrReplayRefused

// ErrNoMessage says that there is no such message, or that it is not the tenant's.
var ErrNoMessage = manage.ErrNoMessage

// ErrTopicExists refuses to create a topic whose name a queue already has.
var ErrTopicExists = topic.ErrTopicExists

// ErrTopicInUse refuses to remove the mark of a queue that has Kafka offsets or recent Kafka producers.
var ErrTopicInUse = topic.ErrTopicInUse

// ErrMessageDelivery refuses Kafka offsets to a group with key or message delivery.
var ErrMessageDelivery = topic.ErrMessageDelivery

// ErrUnreadable means that a stored segment is corrupt, or that this broker lacks its key or cannot read its object.
var ErrUnreadable = topic.ErrUnreadable

// ErrOffsetOutOfRange means that an offset is below the start of its log, or beyond the end.
var ErrOffsetOutOfRange = topic.ErrOffsetOutOfRange
