package topic

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// DeleteGroup bounds deleting the cursors of a Kafka group.
	DeleteGroup time.Duration
	// MarkAge is how long UseTopic trusts a cached Kafka mark. Without the mesh, nothing announces its removal.
	MarkAge time.Duration
	// FetchPollInterval applies to waiting fetches. It is below the 500 ms that Kafka clients wait, so an idle consumer
	// needs no statement of its own.
	FetchPollInterval time.Duration
	// MeshlessFetchPollInterval replaces it without a mesh.
	MeshlessFetchPollInterval time.Duration
	// MaxFetchWait bounds the wait of FetchTopics.
	MaxFetchWait time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database:                  process.DatabaseTimeout,
		DeleteGroup:               process.BulkTimeout,
		MarkAge:                   time.Minute,
		FetchPollInterval:         400 * time.Millisecond,
		MeshlessFetchPollInterval: 100 * time.Millisecond,
		MaxFetchWait:              30 * time.Second,
	}
}
