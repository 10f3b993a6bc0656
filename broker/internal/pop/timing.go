package pop

import (
	"time"

	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Grace is how long a pop may wait for the database after its deadline.
	Grace time.Duration
	// OutageRetry spaces the attempts while the database is unavailable.
	OutageRetry time.Duration
	// Scan is how long a pop that does not wait skips records. The next pop continues from there.
	Scan time.Duration
	// LeasedRead bounds the wait for the object store under a lease.
	LeasedRead time.Duration
	// ConsumedRead bounds the reads after an autoAck claim, from PostgreSQL and from the object store.
	ConsumedRead time.Duration
	// ClaimWait bounds how long acks wait for the claim of the pop that they carry.
	ClaimWait time.Duration
	// Register bounds registering a group, which creates a cursor in up to a million partitions.
	Register time.Duration
	// RegisterDelay is how long a registration may wait for its slot before its start is backdated.
	RegisterDelay time.Duration
	// DiscoveryRegister is how long a pop of several queues waits for registrations. Each further one gets a twentieth
	// of it.
	DiscoveryRegister time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database:          process.DatabaseTimeout,
		Grace:             dispatch.DefaultTiming().Grace,
		OutageRetry:       100 * time.Millisecond,
		Scan:              dispatch.DefaultTiming().Scan,
		LeasedRead:        time.Second,
		ConsumedRead:      2 * process.DatabaseTimeout,
		ClaimWait:         50 * time.Millisecond,
		Register:          process.RegisterTimeout,
		RegisterDelay:     20 * time.Millisecond,
		DiscoveryRegister: time.Second,
	}
}
