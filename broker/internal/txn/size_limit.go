package txn

import (
	"slices"

	"waggle/broker/internal/commit"
	"waggle/broker/internal/contract"
	"waggle/fault"
	"waggle/pg"
)

// QueuesFullError means that Append stored nothing, because queues have reached their maxBytes.
type QueuesFullError struct {
	// Queues has each of them once.
	Queues []pg.QueueName
	cause  fault.Cause
}

// Error describes one of the queues.
func (e *QueuesFullError) Error() string { return e.cause.Error() }

// Unwrap returns the fault.Cause.
func (e *QueuesFullError) Unwrap() error { return e.cause }

// refuseIfFull fails a bundle that would add to a full queue. A bundle that also acknowledges messages of that queue
// passes, because its consumers could otherwise never drain it.
func (u *bundle) refuseIfFull() error {
	if u.ignoreSizeLimit {
		return nil
	}

	full := u.Pushes.FullQueues()
	for _, lookup := range u.delayed {
		full = append(full, commit.FullQueuesOf(lookup)...)
	}
	full = slices.DeleteFunc(full, u.Acks.Touches)
	if len(full) == 0 {
		return nil
	}

	refusal := &QueuesFullError{cause: full[0].FullCause()}
	expired := false
	for _, q := range full {
		expired = u.svc.commits.ExpireFull(q) || expired
		if name := (pg.QueueName{Tenant: q.Tenant, Name: q.Name}); !slices.Contains(refusal.Queues, name) {
			refusal.Queues = append(refusal.Queues, name)
		}
	}
	if expired && u.lastError == nil {
		return contract.ErrRetry
	}
	return refusal
}

// delayedPushes returns the lookups of the riders that schedule pushes.
func (t *Transaction) delayedPushes() (lookups []*commit.IDLookup) {
	for _, rider := range t.Riders {
		if delayed, ok := rider.(interface{ Lookup() *commit.IDLookup }); ok {
			lookups = append(lookups, delayed.Lookup())
		}
	}
	return lookups
}
