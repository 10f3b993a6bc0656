package ack

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Download bounds the wait for the tiered bodies of dead letters.
	Download time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database: process.DatabaseTimeout,
		Download: 10 * time.Second,
	}
}
