package delivery

import (
	"errors"

	"waggle/broker/internal/download"
	"waggle/internal/storage/objectread"
)

// A claim leases only what it has read, so no lease runs during a download. While the store is fast, the claim ends at
// a cold partition, which keeps its turn. Otherwise it goes on to other partitions. If it has taken nothing, it waits
// outside the rounds and then runs again.

// coldMisses is what a claim has found of tiered bodies that are not in memory.
type coldMisses struct {
	partitions map[int64]bool
	// keepsTurn, if not 0, is the partition that goes first in the next claim.
	keepsTurn int64
	// stopped says that the claim takes nothing more.
	stopped bool
	// pending is set if a body is on its way.
	pending error
	// storeFailed says that a download has found the store unavailable, so that waiting for others is of no use.
	storeFailed bool
}

// prefetch puts a new claim off if the bodies for a full batch will arrive soon.
func (c *claimer) prefetch() (isPutOff bool, err error) {
	if !c.policy.Tiered || c.claim.wait.HasWaited() {
		return false, nil
	}
	return c.log.prefetch(c.claim)
}

// putOff is the result of a claim that waits for a download. The error is for the case that it gives up.
func putOff(err error) Claimed {
	return Claimed{Incomplete: true, Unreadable: &UnreadableError{Cause: err}, awaitsBodies: true}
}

// postponeCold returns err, unless that is for the tiered body of a message that is not due yet.
func (c *claimer) postponeCold(partitionID int64, at *position, err error) error {
	if !isCold(err) {
		return err
	}

	next := Record{Content: Content{CreatedAt: at.unreadableAt}, Partition: partitionID, Offset: at.next}
	wait := c.untilVisible(&next, at)
	if wait <= 0 {
		return err
	}
	c.postpone(partitionID, wait)
	return nil
}

// skipCold records an error for which isCold is true.
func (c *claimer) skipCold(partitionID int64, err error) {
	if c.cold.partitions == nil {
		c.cold.partitions = map[int64]bool{}
	}
	c.cold.partitions[partitionID] = true

	if !download.IsPending(err) {
		failure, _ := errors.AsType[*objectread.Error](err)
		c.cold.storeFailed = c.cold.storeFailed || !failure.Damaged
		c.result.Unreadable = err
		return
	}

	c.cold.pending = err
	if c.cold.keepsTurn == 0 && !errors.Is(err, download.ErrRetrying) {
		c.cold.keepsTurn = partitionID
	}
	// A claim that has waited must reach the bodies that it has waited for.
	mayStop := len(c.taken) > 0 || !c.claim.wait.HasWaited()
	if mayStop && errors.Is(err, download.ErrSoon) {
		c.cold.stopped = true
	}
}

// finishCold decides whether an empty claim is repeated at once, waits, or fails.
func (c *claimer) finishCold() {
	if len(c.cold.partitions) == 0 {
		return
	}
	c.restoreTurn(c.cold.keepsTurn)

	switch {
	case len(c.taken) > 0:
	case c.advanced || c.awaitsCursors:
		c.result.Incomplete = true
		c.result.Unreadable = nil
	case c.cold.pending != nil && !c.cold.storeFailed:
		c.claims-- // its next attempt takes the classes in the same order
		c.result = putOff(c.cold.pending)
	}
}

func (c *claimer) restoreTurn(partitionID int64) {
	feed := c.claim.Feed
	if element := feed.unread[partitionID]; element != nil {
		feed.order.MoveToFront(element)
	}
	for class := range classes {
		if c.hasReadyIn(c.claim, partitionID, class) {
			c.ready[class].MoveToFront(c.partitions[partitionID].turn[class])
		}
	}
}
