package why

import (
	"fmt"
	"slices"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/domain/health"
	"waggle/internal/lib/readable"
)

// leaseLength describes the lease itself. A pop's leaseSeconds and extensions make it differ from leaseTime.
func (f *Facts) leaseLength(lease *client.DeliveryLease) string {
	if lease.GrantedAt.IsZero() {
		return ""
	}

	age := max(f.delivery.At.Sub(lease.GrantedAt), 0)
	length := age + lease.ExpiresAt.Sub(f.delivery.At)
	return fmt.Sprintf(" It was granted %s ago and lasts %s, including any extensions so far.",
		readable.Seconds(age), readable.Seconds(length))
}

// IsRoutine reports whether a healthy group can have the reason at any time.
func IsRoutine(r Reason) bool {
	return slices.Contains([]string{
		"consumed", "ready", "leased", "in_flight", "behind_key", "idle_consumers", "uncommitted", "archiving",
		"cancelled", "task_on_hold", "task_concurrency", "task_rate", "suspended",
	}, r.Name)
}

// Blocks reports whether the reason keeps messages from advancing, as opposed to slowing them down.
func (f *Facts) Blocks(r Reason) bool {
	switch r.Name {
	case "pops_paused", "queue_paused", "group_paused", "no_key", "no_consumer",
		fault.ObjectDamaged, fault.ObjectStoreUnavailable,
		"retried", "retry_backoff", "open_limit", "task_paused", "task_no_worker":
		return true
	case "archiving":
		return f.archive.LastError != ""
	case "replayed":
		return !f.hasConsumers()
	case "leased":
		return slices.ContainsFunc(f.delivery.Partitions, f.hasOldLease)
	case "retry_wait":
		return !f.hasConsumers() || f.retryHoldsKey()
	case "in_flight":
		// The start of such a lease is not recorded. Without a pop in the last minute, it is at least that old.
		return !f.hasConsumers() || f.retryHoldsKey()
	}
	return false
}

// retryHoldsKey reports whether messages wait behind one that is being retried. Otherwise a group with key or message
// delivery works past its retries.
func (f *Facts) retryHoldsKey() bool {
	open := f.delivery.Open
	if open == nil || open.Blocker == nil {
		return false
	}
	return open.Blocker.State == client.OpenRetryWait || open.Blocker.Attempt > 1
}

func (f *Facts) hasOldLease(p client.DeliveryPartition) bool {
	if p.Lease == nil || p.Lease.GrantedAt.IsZero() {
		return false
	}
	return f.delivery.At.Sub(p.Lease.GrantedAt) > health.MaxWait
}
