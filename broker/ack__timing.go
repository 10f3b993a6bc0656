package broker

import (
	"time"

	"waggle/broker/internal/process"
)

// ackTiming has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type ackTiming struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Download bounds the wait for the tiered bodies of dead letters.
	Download time.Duration
}

// defaultAckTiming returns the values for production.
func defaultAckTiming() *ackTiming {
	return &ackTiming{
		Database: process.DatabaseTimeout,
		Download: 10 * time.Second,
	}
}
