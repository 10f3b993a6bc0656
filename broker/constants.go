package broker

import (
	"waggle/broker/internal/ack"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/manage"
	"waggle/broker/internal/sqs"
	"waggle/broker/internal/tail"
	"waggle/broker/internal/topic"
)

// MaxRetryDelay is the longest time a failed message can be withheld.
const MaxRetryDelay = contract.MaxRetryDelay

// Besides options, TopicRequest.Change may return these keys. The broker only stores their values.
const (
	// TopicSettingsKey holds a map of strings, which Options.TopicSettings returns.
	TopicSettingsKey = contract.TopicSettingsKey
	// TopicReplicasKey holds an int, which becomes TopicSummary.Replicas.
	TopicReplicasKey = contract.TopicReplicasKey
)

// DefaultTenant owns every request that names no tenant.
var DefaultTenant = contract.DefaultTenant

const (
	// QueueMode is the consumer group of pops that name none.
	QueueMode = contract.QueueMode
	// DefaultPartition takes the pushes that name no partition, unless their queue's defaultPartition replaces it.
	DefaultPartition = contract.DefaultPartition
)

// The delivery modes.
const (
	// PerPartition leases whole partitions. An ack applies to everything up to its message.
	PerPartition Delivery = contract.PerPartition
	// PerKey leases single messages, and keeps each key in order and in one lease at a time.
	PerKey Delivery = contract.PerKey
	// PerMessage leases single messages in no particular order.
	PerMessage Delivery = contract.PerMessage
)

// SQSGroup is the consumer group of SQS consumers.
const SQSGroup = contract.SQSGroup

// DestinationGroup begins the name of a destination's consumer group.
const DestinationGroup = contract.DestinationGroup

// Outcomes of a pushed item.
const (
	Queued    PushStatus = commit.Queued
	Duplicate PushStatus = commit.Duplicate
	Buffered  PushStatus = commit.Buffered
	Failed    PushStatus = commit.Failed
)

// The modes: choices are applied, only counted and logged, or not made.
const (
	AutopilotOn     AutopilotMode = dispatch.AutopilotOn
	AutopilotShadow AutopilotMode = dispatch.AutopilotShadow
	AutopilotOff    AutopilotMode = dispatch.AutopilotOff
)

// Statuses that a consumer can send in an ack.
const (
	AckCompleted AckStatus = ack.AckCompleted
	AckFailed    AckStatus = ack.AckFailed
	AckRetry     AckStatus = ack.AckRetry
	AckDLQ       AckStatus = ack.AckDLQ
)

const (
	// CompactedCacheAge is how long a broker serves a segment of a compacted queue from its cache.
	CompactedCacheAge = tail.CompactedAge
)

// Limits of group settings.
const (
	// MaxOpenMessages is the default of GroupSettings.MaxOpen.
	MaxOpenMessages = manage.MaxOpenMessages
	// MaxReadAhead is the number of open messages from which that default stops partitions with many waiting ones.
	MaxReadAhead = manage.MaxReadAhead
	// MaxRatePerSecond is the highest rate limit.
	MaxRatePerSecond = manage.MaxRatePerSecond
)

// The scopes of a replay.
const (
	// ScopeQueue appends the message to the log again, so that every group receives it.
	ScopeQueue ReplayScope = manage.ScopeQueue
	// ScopeGroup delivers the message only to the group that failed it.
	ScopeGroup ReplayScope = manage.ScopeGroup
)

// Limits of replays.
const (
	// MaxReplayBatch is the most dead letters that one call of ReplayMany replays.
	MaxReplayBatch = manage.MaxReplayBatch
	// MaxPendingReplays is how many replayed messages of one group can be waiting to be settled.
	MaxPendingReplays = manage.MaxPendingReplays
)

// MaxTopicPartitions is the highest keyPartitions.
const MaxTopicPartitions = topic.MaxTopicPartitions

// EndOfLog makes DeleteRecords delete everything below the offset of the next record.
const EndOfLog = topic.EndOfLog

// Per-entry fetch errors, as reported to HTTP clients.
const (
	UnknownTopic     FetchProblem = topic.UnknownTopic
	OffsetOutOfRange FetchProblem = topic.OffsetOutOfRange
	// LogDiverged means that the log has lost records that the reader has seen, and may have reused their offsets.
	// Fetched.Next is where to read again.
	LogDiverged FetchProblem = topic.LogDiverged
	// StorageError means that the next record is in the object store, and cannot be read. Fetched.Cause says why.
	StorageError FetchProblem = topic.StorageError
)

// MaxTopicFetchBytes bounds the records of one FetchTopics call, apart from a single larger record.
const MaxTopicFetchBytes = topic.MaxTopicFetchBytes

// The outcomes. Only SQSChanged has changed the message.
const (
	// SQSChanged: the message was deleted, or has its new deadline.
	SQSChanged = sqs.SQSChanged
	// SQSExpired: the message is visible again, and has not been received since. With PerMessage delivery, this means
	// that the group may lease no more messages.
	SQSExpired = sqs.SQSExpired
	// SQSSuperseded: the message has been received again.
	SQSSuperseded = sqs.SQSSuperseded
	// SQSAlreadyDeleted: the message was settled before.
	SQSAlreadyDeleted = sqs.SQSAlreadyDeleted
	// SQSTooLate: the new deadline would be more than 12 hours after the receive.
	SQSTooLate = sqs.SQSTooLate
	// SQSGroupDeleted: the handle's consumer group no longer exists. The queue may not either.
	SQSGroupDeleted = sqs.SQSGroupDeleted
	// SQSForeign: the handle was not issued for this queue.
	SQSForeign = sqs.SQSForeign
)
