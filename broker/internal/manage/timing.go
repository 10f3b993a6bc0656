package manage

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Bulk bounds a request that changes every cursor of a group, or many dead letters.
	Bulk time.Duration
	// Register bounds a request that may register a group.
	Register time.Duration
	// Purge bounds one PurgeQueue. Another call continues where it stopped.
	Purge time.Duration
	// Replay is the time after which ReplayMany begins no further transaction.
	Replay time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database: process.DatabaseTimeout,
		Bulk:     process.BulkTimeout,
		Register: process.RegisterTimeout,
		Purge:    5 * time.Minute,
		Replay:   3 * time.Second,
	}
}
