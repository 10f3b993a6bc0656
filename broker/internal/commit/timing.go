package commit

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Admission is how long a push waits for admission capacity.
	Admission time.Duration
	// WindowLoad bounds loading deduplication windows. A million IDs take less than a second.
	WindowLoad time.Duration
	// CatchUpAfter is how long a window may be unused before it catches up outside the partition's lock.
	CatchUpAfter time.Duration
	// MaxSkip is how long flushes skip a locked partition before it gets a flush of its own.
	MaxSkip time.Duration
	// OverlapAbove is how long small flushes must take before they overlap.
	OverlapAbove time.Duration
	// OutageRetry spaces the attempts of acks whose flush has failed fast.
	OutageRetry time.Duration
	// FullQueueAge is how long a full queue refuses messages before its row is read again.
	FullQueueAge time.Duration
	// SlowUpload is how often an upload checks whether other requests need its memory. It is well below Admission.
	SlowUpload time.Duration
	// EvictInterval is how often EvictIdle runs.
	EvictInterval time.Duration
	// EvictAfter is how long an unused segment or window stays cached.
	EvictAfter time.Duration
	// KeptWindows is how many unused windows a lane keeps until their IDs expire. Each saves a quiet partition's next
	// push a round trip.
	KeptWindows int
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database:      process.DatabaseTimeout,
		Admission:     2 * time.Second,
		WindowLoad:    time.Minute,
		CatchUpAfter:  10 * time.Second,
		MaxSkip:       20 * time.Millisecond,
		OverlapAbove:  3 * time.Millisecond,
		OutageRetry:   50 * time.Millisecond,
		FullQueueAge:  time.Second,
		SlowUpload:    750 * time.Millisecond,
		EvictInterval: time.Second,
		EvictAfter:    time.Minute,
		KeptWindows:   4096,
	}
}
