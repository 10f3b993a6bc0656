package sqs

import (
	"time"

	"waggle/broker/internal/process"
)

// Timing has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type Timing struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Register bounds a request that may register the SQS group.
	Register time.Duration
}

// DefaultTiming returns the values for production.
func DefaultTiming() *Timing {
	return &Timing{
		Database: process.DatabaseTimeout,
		Register: process.RegisterTimeout,
	}
}
