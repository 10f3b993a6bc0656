package delivery

import (
	"time"

	"github.com/google/uuid"
)

// giveBack ends a message's lease as if it had not been delivered.
func (r *rules) giveBack(m *message) {
	next := m.status
	next.leased = false
	next.lease = uuid.Nil
	next.due, next.stamp = 0, 0
	next.attempts--
	if next.attempts == 0 {
		next.firstDelivered = 0
	}
	r.update(m, next)
	r.freed = true
}

// held returns the messages of a lease in a slice, which stays valid while they change.
func (r *rules) held(lease uuid.UUID) []*message {
	messages := make([]*message, 0, len(r.leases[lease]))
	for m := range r.leases[lease] {
		messages = append(messages, m)
	}
	return messages
}

// release gives back everything that a lease holds.
func (r *rules) release(lease uuid.UUID) {
	for _, m := range r.held(lease) {
		r.giveBack(m)
	}
}

// Extended is the result of a lease extension.
type Extended struct {
	// Messages is the number that the lease still holds.
	Messages int
	// ExpiresAt is when the first of them expires.
	ExpiresAt time.Time
}

// extend renews a lease. It never shortens one. If its stamp is in the future, the old lease counts as granted now.
func (r *rules) extend(lease uuid.UUID, leaseTime time.Duration) Extended {
	var result Extended
	now := r.now.UnixMicro()
	for _, m := range r.held(lease) {
		remaining := time.Duration(m.due-max(now, m.stamp)) * time.Microsecond
		if remaining < leaseTime || m.stamp > now {
			next := m.status
			r.setDue(&next, max(remaining, leaseTime))
			r.update(m, next)
		}

		expiresAt := time.UnixMicro(m.due).UTC()
		if result.Messages == 0 || expiresAt.Before(result.ExpiresAt) {
			result.ExpiresAt = expiresAt
		}
		result.Messages++
	}
	return result
}
