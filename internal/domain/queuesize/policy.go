package queuesize

import "encoding/json"

// The values of the option whenFull.
const (
	// Reject refuses new messages. It is the default.
	Reject = "reject"
	// DropOldest removes the oldest messages, consumed or not.
	DropOldest = "dropOldest"
)

// FullMarker is the name of Policy.FullAt in a stored options document.
const FullMarker = "fullAt"

// Policy holds the options that bound a queue. It can be decoded from a stored options document.
type Policy struct {
	MaxBytes                  int64  `json:"maxBytes"`
	WhenFull                  string `json:"whenFull"`
	RetentionEnabled          bool   `json:"retentionEnabled"`
	RetentionSeconds          int    `json:"retentionSeconds"`
	CompletedRetentionSeconds int    `json:"completedRetentionSeconds"`
	MaxWaitTimeSeconds        int    `json:"maxWaitTimeSeconds"`
	Compaction                bool   `json:"compaction"`
	// FullAt is the size at which the leader found the queue full, or 0. Users cannot set it.
	FullAt int64 `json:"fullAt,omitempty"`
}

// PolicyOf reads a stored options document. Unreadable options count as their defaults, as they do in the broker.
func PolicyOf(document []byte) Policy {
	policy := Policy{WhenFull: Reject}
	_ = json.Unmarshal(document, &policy)
	return policy
}

// WaitsForGroups reports whether retention removes messages sooner once all groups have consumed them.
func (p Policy) WaitsForGroups() bool {
	sooner := p.RetentionSeconds == 0 || p.CompletedRetentionSeconds < p.RetentionSeconds
	return p.RetentionEnabled && p.CompletedRetentionSeconds > 0 && sooner
}

// Rejects reports whether the queue has a limit at which it refuses messages.
func (p Policy) Rejects() bool { return p.MaxBytes > 0 && p.WhenFull != DropOldest }

// Drops reports whether the queue has a limit at which it loses its oldest messages.
func (p Policy) Drops() bool { return p.MaxBytes > 0 && p.WhenFull == DropOldest }

// Full reports whether the queue refuses messages now. Raising the limit ends that without the leader.
func (p Policy) Full() bool { return p.Rejects() && p.FullAt >= p.MaxBytes }

// HasRetention reports whether consumed messages are removed in time. maxWaitTimeSeconds does not count, because it
// removes nothing while consumers keep up, and neither does compaction, which keeps every key.
func (p Policy) HasRetention() bool {
	return p.RetentionEnabled && (p.RetentionSeconds > 0 || p.CompletedRetentionSeconds > 0)
}

// Unbounded reports whether the queue keeps every consumed message for good.
func (p Policy) Unbounded() bool { return !p.HasRetention() && p.MaxBytes == 0 && !p.Compaction }
