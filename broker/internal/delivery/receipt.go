package delivery

import (
	"slices"
	"time"

	"github.com/google/uuid"
)

// Change settles one delivery of a message, or moves its deadline. Without key order, it can name a lease that has
// expired, until the message is delivered again.
type Change struct {
	// Partition is the partition's row ID.
	Partition int64
	// Offset is the message's position in the partition.
	Offset int64
	// Lease is the lease of the delivery.
	Lease uuid.UUID
	// Received is when the delivery was made, to the millisecond, or zero if that is unknown.
	Received time.Time
	// Settle completes the message.
	Settle bool
	// Remaining is the time from now after which the lease on this message ends, unless Settle is set.
	Remaining time.Duration
	// Latest is the latest deadline that is allowed.
	Latest time.Time
}

// Standing is what a Change found.
type Standing uint8

// The standings. Only Changed has changed the message.
const (
	// Changed: the message was settled, or has its new deadline.
	Changed Standing = iota
	// Expired: the lease has ended, and the message has not been delivered since. Without key order, this means that
	// leasing it again would exceed the group's limit.
	Expired
	// Superseded: the message has been delivered again.
	Superseded
	// NotOpen: the message was settled before.
	NotOpen
	// TooLate: the new deadline would be after Change.Latest.
	TooLate
)

// Change applies the changes in order, in the group's next round.
func (g *Group) Change(changes []Change) (standings []Standing, err error) {
	err = g.await(&request{
		items: len(changes),
		apply: func(r *rules) (err error) {
			standings, err = r.change(changes)
			return err
		},
		completes: func(r *rules) []completion { return r.completedByChanges(changes) },
		completed: func(bool, func(uuid.UUID) bool) { standings = slices.Repeat([]Standing{Changed}, len(changes)) },
	})
	if err != nil {
		return nil, err
	}
	return standings, nil
}

func (r *rules) change(changes []Change) ([]Standing, error) {
	standings := make([]Standing, len(changes))
	for i := range changes {
		standings[i] = r.changeOne(&changes[i])
	}
	return standings, r.expire() // a deadline may be now
}

func (r *rules) changeOne(change *Change) Standing {
	m := r.find(change.Partition, change.Offset)
	switch {
	case m == nil:
		return NotOpen
	case m.lease != change.Lease && change.predates(m):
		return Superseded
	case m.lease != change.Lease && !m.wasGivenBack():
		return Superseded
	case !m.leased && r.keyed:
		return Expired
	case change.Settle:
		r.complete(m, "")
		return Changed
	case !m.leased && change.Remaining > 0 && r.atLimit():
		return Expired
	case !m.leased && change.Remaining > 0 && r.allowedIn(change.Partition) == 0:
		return Expired
	}

	deadline := r.now.Add(change.Remaining)
	if deadline.After(change.Latest) {
		return TooLate
	}

	next := m.status
	next.leased = true
	next.lease = change.Lease
	r.setDue(&next, change.Remaining)
	r.hastened = r.hastened || next.due < m.due
	r.update(m, next)
	return Changed
}

// predates reports whether the delivery was of another message, whose offset m has taken after a failover.
func (c *Change) predates(m *message) bool {
	return !c.Received.IsZero() && c.Received.UnixMilli() < time.UnixMicro(m.firstDelivered).UnixMilli()
}

// wasGivenBack reports whether the latest lease was undone. The delivery before it is then the latest, but its lease is
// no longer known.
func (m *message) wasGivenBack() bool { return m.lease == uuid.Nil && m.attempts > 0 }
