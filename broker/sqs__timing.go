package broker

import (
	"time"

	"waggle/broker/internal/process"
)

// sqsTiming has the package's intervals and timeouts. A field must not change while the work that it governs may run.
type sqsTiming struct {
	// Database bounds ordinary database work.
	Database time.Duration
	// Register bounds a request that may register the SQS group.
	Register time.Duration
}

// defaultSqsTiming returns the values for production.
func defaultSqsTiming() *sqsTiming {
	return &sqsTiming{
		Database: process.DatabaseTimeout,
		Register: process.RegisterTimeout,
	}
}
