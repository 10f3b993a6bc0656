package ledger

import (
	"fmt"
	"slices"
	"time"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
)

// statusPrecision is that of the times in a job's status.
const statusPrecision = time.Millisecond

// CheckLimit returns an error if the attempts exceed a limit, by the database's clock. They must all count towards it,
// with the same value. Each window may have as many starts as the rate allows in it, plus the burst.
func CheckLimit(limit taskinfo.Limit, attempts []client.JobAttempt) error {
	peak, at := PeakLeases(attempts)
	if limit.Concurrency > 0 && peak > limit.Concurrency {
		return fmt.Errorf("%d leases at %s exceed the concurrency of %d", peak, at, limit.Concurrency)
	}
	if limit.Rate == 0 {
		return nil
	}

	attempts = byStart(attempts)
	for i := range attempts {
		for later := range attempts[i:] {
			from, starts := attempts[i].StartedAt, later+1
			window := attempts[i+later].StartedAt.Sub(from) + statusPrecision
			allowed := limit.Capacity() + window.Seconds()*limit.PerSecond()
			if float64(starts) > allowed {
				return fmt.Errorf("%d starts in %s from %s exceed the rate's %.2f", starts, window, from, allowed)
			}
		}
	}
	return nil
}

// PeakLeases returns the most attempts that overlap, and when they first did.
func PeakLeases(attempts []client.JobAttempt) (peak int, at time.Time) {
	attempts = byStart(attempts)
	for i := range attempts {
		leases := 1
		for earlier := range attempts[:i] {
			if attempts[earlier].EndedAt.After(attempts[i].StartedAt) {
				leases++
			}
		}
		if leases > peak {
			peak, at = leases, attempts[i].StartedAt
		}
	}
	return peak, at
}

// byStart returns a sorted copy, without the attempts whose start is unknown.
func byStart(attempts []client.JobAttempt) []client.JobAttempt {
	known := slices.DeleteFunc(slices.Clone(attempts), func(a client.JobAttempt) bool { return a.StartedAt.IsZero() })
	slices.SortFunc(known, func(a, b client.JobAttempt) int { return a.StartedAt.Compare(b.StartedAt) })
	return known
}
