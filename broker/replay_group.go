package broker

import (
	"errors"
	"time"

	"github.com/google/uuid"
)

// ReplayScope says who receives a replayed dead letter.
type ReplayScope string

// The scopes of a replay.
const (
	// ScopeQueue appends the message to the log again, so that every group receives it.
	ScopeQueue ReplayScope = "queue"
	// ScopeGroup delivers the message only to the group that failed it.
	ScopeGroup ReplayScope = "group"
)

// Limits of replays.
const (
	// MaxReplayBatch is the most dead letters that one call of ReplayMany replays.
	MaxReplayBatch = 1000
	// MaxPendingReplays is how many replayed messages of one group can be waiting to be settled.
	MaxPendingReplays = 100_000
)

// ErrReplayRefused is wrapped by errors that refuse a replay because of the group's state. The dead letter is kept.
var ErrReplayRefused = errors.New("the dead letter cannot be replayed for its group")

// ReplayManyRequest selects the dead letters of one queue.
type ReplayManyRequest struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue is required.
	Queue string
	// Group, if not nil, selects one consumer group.
	Group *string
	// ErrorContains selects dead letters whose error has this text. Case matters.
	ErrorContains string
	// From and To, if not zero, select dead letters that failed at or after From, and before To.
	From, To time.Time
	// Limit is the most dead letters to replay. Zero and values above MaxReplayBatch mean MaxReplayBatch.
	Limit int
	// Scope defaults to ScopeGroup.
	Scope ReplayScope
	// DryRun counts without replaying.
	DryRun bool
}

// ReplayCounts is the result of ReplayMany.
type ReplayCounts struct {
	// Replayed is the number of dead letters that were replayed. It is 0 for a dry run.
	Replayed int
	// Remaining is the number of dead letters that still match.
	Remaining int
}
