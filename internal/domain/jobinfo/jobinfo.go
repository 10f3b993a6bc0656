// Package jobinfo holds the names, limits and stored forms that the writers and readers of a job's status share. A job
// is a message as one consumer group with key or message delivery sees it.
package jobinfo

import (
	"time"

	"github.com/cespare/xxhash/v2"
)

// Limits of a job's history.
const (
	// MaxResultBytes is the size limit of a result's JSON text.
	MaxResultBytes = 4 << 20
	// LargeValueBytes is the size above which a result, a step, a signal or a message needs migration 35, and is loaded
	// only by those who ask for it.
	LargeValueBytes = 64 << 10
	// MaxProgressBytes is the size limit of a progress value's JSON text.
	MaxProgressBytes = 4 << 10
	// MaxAttempts is how many of its latest attempts a status lists.
	MaxAttempts = 100
	// MaxHistorySeconds is the highest historySeconds: 30 days.
	MaxHistorySeconds = 30 * 24 * 60 * 60
)

// Values of a group's maxOpen.
const (
	// DefaultMaxOpen applies unless the group sets another.
	DefaultMaxOpen = 150_000
	// HighestMaxOpen is the most that it can set.
	HighestMaxOpen = 5_000_000
)

// NearLimit returns the number of open messages from which only partitions with few waiting ones are read.
func NearLimit(maxOpen int) int { return maxOpen - maxOpen/6 }

// fewShare makes each partition that fills up near the limit take a ninth of the room that was left.
const fewShare = 8

// MayOpen reports whether a group with the given number of open messages reads another from a partition. Of those,
// inPartition are in that partition, and waiting are in it without a lease.
func MayOpen(maxOpen, open, inPartition, waiting int) bool {
	return open < NearLimit(maxOpen) || inPartition == 0 || waiting*fewShare < maxOpen-open
}

// State is where a job stands.
type State string

// The states of a job that is not settled. Cancelling is only a response to a cancellation.
const (
	Delayed    State = "delayed"
	Unread     State = "unread"
	Ready      State = "ready"
	BehindKey  State = "behind_key"
	RetryWait  State = "retry_wait"
	Leased     State = "leased"
	Suspended  State = "suspended"
	Cancelling State = "cancelling"
)

// The final states. Settled stands for any of the others if the history does not say which.
const (
	Completed    State = "completed"
	DeadLettered State = "dead_lettered"
	Dropped      State = "dropped"
	Cancelled    State = "cancelled"
	Settled      State = "settled"
)

// Final reports whether only a seek or a replay can deliver the job again.
func (s State) Final() bool {
	return s == Completed || s == DeadLettered || s == Dropped || s == Cancelled || s == Settled
}

// Outcome is how an attempt ended.
type Outcome string

// The outcomes. The first four are the statuses of an ack.
const (
	AttemptCompleted Outcome = "completed"
	AttemptFailed    Outcome = "failed"
	AttemptRetry     Outcome = "retry"
	AttemptDLQ       Outcome = "dlq"
	AttemptExpired   Outcome = "expired"
	AttemptCancelled Outcome = "cancelled"
)

// Place locates a job by row IDs, which are valid in one history of the database.
type Place struct {
	// Queue, Group and Partition are row IDs.
	Queue, Group, Partition int64
	// GroupName is the group's name.
	GroupName string
	// Offset is the position in the partition.
	Offset int64
	// TransactionID is empty unless the job was found by it.
	TransactionID string
}

// Standing is what a group's open messages and cursor say of a job.
type Standing struct {
	// State is Unread, Cancelled, Settled or that of an open message. It is empty if there is no such message.
	State State
	// Reason is set for a job that is known to be Dropped.
	Reason Reason
	// Attempt counts the deliveries of an open message.
	Attempt int
	// Failures counts those of them that failed, or whose lease expired.
	Failures int
	// Cancelling says that the job is leased and has been cancelled.
	Cancelling bool
	// Undoing says that the job has failed or has been cancelled, and that its steps are being undone.
	Undoing bool
	// Lease holds a Leased job.
	Lease [16]byte
	// Started is when a Leased job was delivered. It is zero for a redelivery in a group without history.
	Started time.Time
	// Due is the end of its lease or retry delay, or zero.
	Due time.Time
	// LastError is from its last negative ack.
	LastError string
}

// Ref names a leased message as clients do.
type Ref struct {
	// PartitionID is the one in the pop response.
	PartitionID string `json:"partitionId"`
	// Offset is the position in the partition.
	Offset int64 `json:"offset"`
}

// Progress is what a handler reports of its job.
type Progress struct {
	Ref
	// Value is JSON text.
	Value string
}

// Renewal is what a lease extension finds out about its jobs.
type Renewal struct {
	// Cancelled are the jobs of the lease whose handlers should stop.
	Cancelled []Ref
	// ProgressDropped says that the group cannot store progress.
	ProgressDropped bool
}

// HashID returns the hash of a transaction ID. It is stored, so the function must not change.
func HashID(transactionID string) uint64 { return xxhash.Sum64String(transactionID) }
