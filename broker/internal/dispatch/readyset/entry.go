package readyset

import (
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
)

// unknown stands for an offset that is not known.
const unknown = -1

// Entry is one partition as one group sees it.
type Entry struct {
	set       *Set
	partition *catalog.Partition
	// ahead and behind are its neighbors in the line of its state.
	ahead, behind *Entry
	// wait is nil unless a deadline or a download ends the state.
	wait *Wait

	// next is the offset after the last one that the group has been given, and newest the highest known to exist.
	next, newest int64
	// newestAtClaim is newest when the last claim began.
	newestAtClaim int64
	// outdatedBelow says that newest is out of date for as long as it is lower.
	outdatedBelow int64
	// cursor is the row ID of the group's cursor, or 0 if that is not known.
	cursor int64

	// lease is nil unless the entry is Leased to a claim of this broker.
	lease       *Lease
	leasedUntil time.Time
	// triedAt is when the last claim began, and unavailableAt when the last began that found it empty or leased.
	triedAt, unavailableAt time.Time

	// conflicts counts the claims in a row that found the cursor locked.
	conflicts int32
	state     State
	// mayHaveMore says that since the last claim began, the log may have grown beyond newest, the cursor may have
	// moved back, or a lease may have ended.
	mayHaveMore bool
	// isPinned says that the last claim was for a pop of this partition alone.
	isPinned bool
}

// Partition returns the entry's partition.
func (e *Entry) Partition() *catalog.Partition { return e.partition }

// State returns the current state.
func (e *Entry) State() State { return e.state }

// IsOffered reports whether the entry is Ready or Suspect.
func (e *Entry) IsOffered() bool { return e.state == Ready || e.state == Suspect }

// Next returns the first offset that the group has not been given, or -1 if that is not known.
func (e *Entry) Next() int64 { return e.next }

// Newest returns the highest offset that is known to exist, or -1.
func (e *Entry) Newest() int64 { return e.newest }

// Cursor returns the row ID of the group's cursor, or 0 if that is not known.
func (e *Entry) Cursor() int64 { return e.cursor }

// Backlog counts the messages that are known to be left. It is 0 if the group's position is not known.
func (e *Entry) Backlog() int64 {
	if e.next == unknown {
		return 0
	}
	return max(e.newest-e.next+1, 0)
}

// IsCertain reports whether nothing suggests that Next or Newest is out of date.
func (e *Entry) IsCertain() bool {
	return e.next != unknown && !e.mayHaveMore && e.newest >= e.outdatedBelow
}

// IsHeldBy reports whether the entry is Leased to this broker's lease with the ID.
func (e *Entry) IsHeldBy(lease uuid.UUID) bool { return e.lease != nil && e.lease.ID == lease }

// Appended notes that the log reaches the offset.
func (e *Entry) Appended(newest int64) {
	if newest > e.newest {
		e.newest = newest
		e.offerIfChanged()
	}
}

// Woken notes that the log may have grown, or that a lease may have ended.
func (e *Entry) Woken() {
	e.mayHaveMore = true
	e.offerIfChanged()
}

func (e *Entry) offerIfChanged() {
	switch {
	case e.state == Idle && e.hasMore():
		e.move(Ready)
	case e.state == Leased && e.mayHaveMore:
		e.move(Suspect)
	}
}

// Loaded notes that the partition had messages when the set was read. leasedUntil is zero if it had no lease. Any
// other news of the entry takes precedence.
func (e *Entry) Loaded(leasedUntil time.Time) {
	switch {
	case e.state != Idle:
	case leasedUntil.IsZero():
		e.Woken()
	default:
		e.leasedUntil = leasedUntil
		e.move(Leased)
	}
}

// Consumed notes that the group has been given everything up to the offset, without a claim from this set.
func (e *Entry) Consumed(newest int64, now time.Time) {
	e.newest = max(e.newest, newest)
	e.next = max(e.next, newest+1)
	e.triedAt = now
}

// HandOver makes an entry Idle because its messages are now tracked elsewhere.
func (e *Entry) HandOver(now time.Time) {
	e.Consumed(e.newest, now)
	e.mayHaveMore = false
	e.move(Idle)
}

// Released notes that a lease has ended with the offset committed. redelivers says that later messages were rejected.
func (e *Entry) Released(committed int64, redelivers bool) {
	e.next = committed + 1
	// A claim in flight may have seen the lease.
	e.mayHaveMore = e.mayHaveMore || redelivers || e.state == Claiming
	if e.state == Leased || e.state == Idle || e.state == Ready {
		e.settle()
	}
}

// Recheck offers an entry that seems empty, leased or delayed, in case news of it was lost.
func (e *Entry) Recheck() {
	if e.state == Idle || e.state == Leased || e.state == Delayed {
		e.move(Suspect)
	}
}

// Remove drops the entry of a partition that has been deleted.
func (e *Entry) Remove() {
	e.move(Idle)
	delete(e.set.entries, e.partition.ID)
}

func (e *Entry) hasMore() bool { return e.mayHaveMore || e.newest != unknown && e.newest >= e.next }

// settle makes the entry Ready or Idle.
func (e *Entry) settle() {
	if e.hasMore() {
		e.move(Ready)
	} else {
		e.move(Idle)
	}
}

// move makes every change of state. The entry goes to the back of the new state's line.
func (e *Entry) move(to State) {
	s := e.set
	if e.state != Idle {
		s.inState[e.state].remove(e)
	}
	e.endWait()
	e.endLease()

	e.state = to
	if to != Idle {
		s.inState[to].insertBefore(e, nil)
	}

	if _, isWatched := s.watched[e.partition.Name]; isWatched && e.IsOffered() {
		s.wanted[e] = struct{}{}
	} else {
		delete(s.wanted, e)
	}
}

// offerFirst makes the entry Ready, ahead of the others.
func (e *Entry) offerFirst() {
	e.move(Ready)
	ready := &e.set.inState[Ready]
	ready.remove(e)
	ready.insertBefore(e, ready.first)
}
