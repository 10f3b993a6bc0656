package txn

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Reset bounds deleting the state of a stream query.
	Reset time.Duration
	// Download bounds the wait for tiered bodies between two attempts.
	Download time.Duration
	// OutageRetry spaces the attempts whose deduplication check has failed fast.
	OutageRetry time.Duration
	// LockedFor is how long a lock timeout makes other bundles expect locks in the same queue.
	LockedFor time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database:    process.DatabaseTimeout,
		Reset:       process.BulkTimeout,
		Download:    10 * time.Second,
		OutageRetry: 50 * time.Millisecond,
		LockedFor:   2 * time.Second,
	}
}
