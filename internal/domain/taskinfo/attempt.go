package taskinfo

import (
	"time"

	"waggle/internal/domain/jobinfo"
)

// Attempt is a delivery of a task's job that has ended, the end of a job, or both.
type Attempt struct {
	// Task is a valid name.
	Task string
	// Outcome is empty if the job was settled while no handler ran it.
	Outcome jobinfo.Outcome
	// State is empty unless the job is settled.
	State jobinfo.State
	// Duration is how long the job was leased. It is negative if that is unknown.
	Duration time.Duration
}
