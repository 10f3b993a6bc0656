package broker

import (
	"waggle/broker/internal/ack"
	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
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
