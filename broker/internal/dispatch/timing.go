package dispatch

import (
	"time"

	"waggle/broker/internal/dispatch/poller"
	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Timing is that of the polls.
	poller.Timing
	// Database bounds ordinary database work.
	Database time.Duration
	// PageLoad bounds reading one page of a ready set.
	PageLoad time.Duration
	// FirstPageWait is how long pops wait for the first page of a new set.
	FirstPageWait time.Duration
	// YoungSetAge is how long peers may be unaware of a new set.
	YoungSetAge time.Duration
	// IdleSetAge is how long an unused set is kept.
	IdleSetAge time.Duration
	// PruneInterval is how often a set drops idle entries. Each costs at most one empty claim later.
	PruneInterval time.Duration
	// PruneAge is how long those must have been idle.
	PruneAge time.Duration
	// LeaseRetry is the least time before a poll has a leased partition tried again. At half of PollInterval, each
	// periodic poll does, but not those that hints request in between.
	LeaseRetry time.Duration
	// LockedRetry delays the next claim after lock conflicts.
	LockedRetry time.Duration
	// FailureRetry delays it after other failures.
	FailureRetry time.Duration
	// PendingRetry is how often an overdue pop checks the claims of other pops.
	PendingRetry time.Duration
	// Grace is how long a pop may wait for the database after its deadline.
	Grace time.Duration
	// DownloadMargin ends a wait for the object store this long before that.
	DownloadMargin time.Duration
	// DrainingWait bounds the waits that begin after Drain.
	DrainingWait time.Duration
	// Scan is how long an overdue pop goes on past filtered messages.
	Scan time.Duration
	// LateQueue is how long a queue's creation may take to commit. If it is too short, a group that waits for the queue
	// misses its first messages; if it is too long, the group gets slightly older ones.
	LateQueue time.Duration
	// NextPop is how long a group still counts as waiting after an empty response.
	NextPop time.Duration
	// Reservation is how long new messages are reserved for a consumer that is expected back.
	Reservation time.Duration
	// PeerHorizon is how soon a peer's lease or retry delay must end to get a timer instead of the next poll. It must
	// exceed PollInterval.
	PeerHorizon time.Duration
	// RateReadGap is the least time between two readings of a group's token bucket.
	RateReadGap time.Duration
	// MinStall is the shortest time for which an unreadable body stalls its partition.
	MinStall time.Duration
	// StallPerPartition lengthens it with the group's stalled partitions, to limit futile claims.
	StallPerPartition time.Duration
	// MaxStall bounds that.
	MaxStall time.Duration
	// DownloadWait is how long after its arrival a pop that would end empty waits for downloads.
	DownloadWait time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Timing:            poller.DefaultTiming(),
		Database:          process.DatabaseTimeout,
		PageLoad:          time.Minute,
		FirstPageWait:     time.Second,
		YoungSetAge:       5 * time.Second,
		IdleSetAge:        time.Minute,
		PruneInterval:     10 * time.Minute,
		PruneAge:          time.Hour,
		LeaseRetry:        400 * time.Millisecond,
		LockedRetry:       5 * time.Millisecond,
		FailureRetry:      200 * time.Millisecond,
		PendingRetry:      2 * time.Millisecond,
		Grace:             4 * time.Second,
		DownloadMargin:    time.Second,
		DrainingWait:      time.Second,
		Scan:              2 * time.Second,
		LateQueue:         time.Second,
		NextPop:           5 * time.Second,
		Reservation:       10 * time.Millisecond,
		PeerHorizon:       900 * time.Millisecond,
		RateReadGap:       20 * time.Millisecond,
		MinStall:          time.Second,
		StallPerPartition: 50 * time.Millisecond,
		MaxStall:          30 * time.Second,
		DownloadWait:      3 * time.Second,
	}
}
