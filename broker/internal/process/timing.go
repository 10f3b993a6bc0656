package process

import "time"

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// NoteClock bounds storing a clock reading for the leader.
	NoteClock time.Duration
	// BorrowAfter is how long a round waits for its own pool before it may borrow a flush connection.
	BorrowAfter time.Duration
	// FirstReleaseDelay is the first delay between attempts to release a lease.
	FirstReleaseDelay time.Duration
	// MaxReleaseDelay is the longest such delay, and bounds the last attempt during shutdown.
	MaxReleaseDelay time.Duration
	// TouchInterval is how often moved cursors are reported to the statistics.
	TouchInterval time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database:          DatabaseTimeout,
		NoteClock:         4 * time.Second,
		BorrowAfter:       5 * time.Millisecond,
		FirstReleaseDelay: 10 * time.Millisecond,
		MaxReleaseDelay:   time.Second,
		TouchInterval:     3 * time.Second,
	}
}

// Defaults that several components share.
const (
	// DatabaseTimeout bounds what a request does in the database outside flushes.
	DatabaseTimeout = 10 * time.Second
	// BulkTimeout bounds a request that changes every cursor of a group.
	BulkTimeout = time.Minute
	// RegisterTimeout bounds the registration of a group.
	RegisterTimeout = 2 * time.Minute
)
