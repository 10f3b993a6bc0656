package produce

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// StateLoad bounds loading the producers of a partition.
	StateLoad time.Duration
	// CatchUpAfter is how old their state may be before it catches up outside the partition's lock.
	CatchUpAfter time.Duration
	// EvictInterval is how often EvictIdle runs.
	EvictInterval time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database:      process.DatabaseTimeout,
		StateLoad:     time.Minute,
		CatchUpAfter:  10 * time.Second,
		EvictInterval: time.Second,
	}
}
