package delivery

import (
	"time"

	"waggle/broker/internal/delivery/store"

	"github.com/google/uuid"
)

// giveBack ends a message's lease as if it had not been delivered.
func (r *rules) giveBack(m *message) error {
	if m.cancelled {
		return r.endCancelled(m, "", "")
	}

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
	return nil
}

func (r *rules) giveBackAll(messages []*message) error {
	r.undos.expectCancelled(messages)
	for _, m := range messages {
		if err := r.giveBack(m); err != nil {
			return err
		}
	}
	return nil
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
func (r *rules) release(lease uuid.UUID) error { return r.giveBackAll(r.held(lease)) }

// Extended is the result of a lease extension.
type Extended struct {
	// Messages is the number that the lease still holds.
	Messages int
	// ExpiresAt is when the first of them expires.
	ExpiresAt time.Time
	// Cancelled are those among them that have been cancelled.
	Cancelled []store.Place
	// ProgressDropped says that the group has no history, or that this broker cannot encrypt it.
	ProgressDropped bool
}

// Progress is what a handler reports of a leased message.
type Progress struct {
	// Partition is the partition's row ID, and Offset the position in it.
	Partition, Offset int64
	// Value is JSON text.
	Value string
}

// report records the progress of the messages that the lease holds. It returns false if none can be stored.
func (r *rules) report(lease uuid.UUID, progress []Progress) bool {
	if !r.jobs.History || r.policy.LacksKey {
		return false
	}

	for _, reported := range progress {
		m := r.find(reported.Partition, reported.Offset)
		if _, held := r.leases[lease][m]; !held {
			continue
		}

		if r.history.progress == nil {
			r.history.progress = map[store.Place]entry{}
		}
		r.history.progress[m.place()] = entry{Place: m.place(), id: m.id, value: reported.Value}
		r.cursor(m.partition.id) // makes the round commit
	}
	return true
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
		if m.cancelled {
			result.Cancelled = append(result.Cancelled, m.place())
		}
	}
	return result
}
