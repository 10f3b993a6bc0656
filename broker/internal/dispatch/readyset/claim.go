package readyset

import (
	"time"

	"github.com/google/uuid"
)

const (
	// immediateRetries is how many lock conflicts in a row are retried without a delay.
	immediateRetries = 2
	// contendedAfter is the number of lock conflicts in a row from which IsContended is true.
	contendedAfter = 8
)

// Outcome is what a claim has found in one partition.
type Outcome uint8

const (
	// Claimed has taken messages.
	Claimed Outcome = iota
	// Empty has found none.
	Empty
	// Held has found another consumer's lease.
	Held
	// NotVisible has found only messages that are still delayed.
	NotVisible
	// Locked could not lock the cursor.
	Locked
	// NoCursor has found that the group has no cursor in the partition.
	NoCursor
	// OutdatedOptions was made for an earlier version of the queue.
	OutdatedOptions
	// NotReached was full before it came to the partition.
	NotReached
	// CacheMismatch was made from cached segments, and the cursor or the log was not as it assumed.
	CacheMismatch
	// LogGrew was made from cached segments, and the log had more.
	LogGrew
)

// Result is the result of a claim for one partition.
type Result struct {
	// Outcome decides which other fields apply.
	Outcome Outcome
	// Cursor is the row ID of the cursor, or 0.
	Cursor int64
	// Last is the last offset that was claimed, and Newest the last of the log, or -1.
	Last, Newest int64
	// Lease is that of a Claimed partition. It is nil if the claim has consumed the messages.
	Lease *Lease
	// Until is when the lease or the delay ends, or when to try a Locked partition again.
	Until time.Time
}

// Lease is a lease of this broker. The results of one claim share it.
type Lease struct {
	// ID is what consumers know it by.
	ID uuid.UUID

	partitions int
}

// BeginClaim reserves the entry for one pop. isPinned says that the pop takes only this partition.
func (e *Entry) BeginClaim(now time.Time, isPinned bool) {
	e.move(Claiming)
	e.mayHaveMore = false
	e.newestAtClaim = e.newest
	e.triedAt = now
	e.isPinned = isPinned
}

// EndClaim applies the result of the entry's claim.
func (e *Entry) EndClaim(result Result) {
	e.learn(result)

	switch result.Outcome {
	case Claimed:
		e.claimed(result)
	case Empty:
		e.foundEmpty(result.Newest)
	case Held:
		e.leasedUntil = result.Until
		e.move(Leased)
		e.offerIfChanged() // the lease may have ended during the claim
	case NotVisible:
		e.Delay(result.Until)
	case Locked:
		if e.conflicts <= immediateRetries {
			e.move(Ready)
		} else {
			e.waitIn(Blocked, result.Until, nil)
		}
	case NoCursor, OutdatedOptions:
		e.move(Blocked) // until Unblock
	case NotReached:
		e.move(Ready)
	case CacheMismatch:
		e.next = unknown
		e.offerFirst()
	case LogGrew:
		// Usually this broker has appended the rest, and is about to say so. A second time means steady appends.
		e.mayHaveMore = e.mayHaveMore || e.outdatedBelow > 0
		e.outdatedBelow = e.newestAtClaim + 1
		e.offerFirst()
	}
}

// learn records the facts in a result.
func (e *Entry) learn(result Result) {
	e.newest = max(e.newest, result.Newest)
	if result.Outcome == NoCursor {
		e.cursor = 0
	} else if result.Cursor > 0 {
		e.cursor = result.Cursor
	}

	if result.Outcome == Locked {
		e.conflicts++
	} else {
		e.conflicts = 0
	}
	if result.Outcome == Empty || result.Outcome == Held {
		e.unavailableAt = e.triedAt
	}
}

func (e *Entry) claimed(result Result) {
	e.next = result.Last + 1
	e.outdatedBelow = 0
	if result.Lease == nil {
		e.settle()
		return
	}

	e.move(Leased)
	e.leasedUntil = result.Until
	e.lease = result.Lease
	e.lease.partitions++
	e.set.ownLeased++
	if e.lease.partitions == 1 {
		e.set.ownLeases++
	}
}

func (e *Entry) endLease() {
	if e.lease == nil {
		return
	}

	e.lease.partitions--
	e.set.ownLeased--
	if e.lease.partitions == 0 {
		e.set.ownLeases--
	}
	e.lease = nil
}

func (e *Entry) foundEmpty(newest int64) {
	e.next = max(e.next, newest+1)
	// Without an append during the claim, the database is right. Offsets that it lacks would be claimed for ever.
	if e.newest == e.newestAtClaim {
		e.newest = newest
		e.next = newest + 1
	}
	e.settle()
}

// FailClaim ends a claim that has no result. The entry is Blocked until retryAt.
func (e *Entry) FailClaim(retryAt time.Time) {
	e.mayHaveMore = true
	e.waitIn(Blocked, retryAt, nil)
}

// UndoClaim notes that claimed messages were returned undelivered.
func (e *Entry) UndoClaim() {
	e.next = unknown
	e.Woken()
}

// TriedAt returns when the last claim began.
func (e *Entry) TriedAt() time.Time { return e.triedAt }

// UnavailableAt returns when the last claim began that found the partition empty or leased.
func (e *Entry) UnavailableAt() time.Time { return e.unavailableAt }

// IsPinned reports whether the last claim was for a pop of this partition alone.
func (e *Entry) IsPinned() bool { return e.isPinned }

// IsContended reports whether the cursor has been locked so often that a pop should not wait for it.
func (e *Entry) IsContended() bool { return e.conflicts >= contendedAfter }
