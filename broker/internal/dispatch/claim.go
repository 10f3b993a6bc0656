package dispatch

import (
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/leasecache"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// Claim is one attempt to take messages for a call. Its exported fields never change.
type Claim struct {
	// Call is the pop.
	Call *Call
	// Waited is the age of the pop when the claim was made.
	Waited time.Duration
	// Set is the ready set from which the partitions were taken.
	Set *ReadySet
	// Queue is the version that the claim checks.
	Queue *catalog.Queue
	// NewestOnly says that the group conflates.
	NewestOnly bool
	// Piloted is the autopilot's choice, or nil.
	Piloted *Piloted
	// Leased is false if the claim itself completes the messages. An autoAck pop takes a lease all the same if it may
	// be unable to deliver what it claims.
	Leased bool
	// Batch is the most messages to deliver.
	Batch int
	// Skips says that the claim may hold more records than that, because some will be skipped.
	Skips bool

	lease uuid.UUID
	// whole is the *partitionClaim or *messageClaim of which this is a part.
	whole claimer
}

// claimer is a claim of either mode.
type claimer interface {
	// submit sends the claim to the database. It is called without Dispatcher.mu, which the result needs.
	submit()
	// giveBack releases what the claim has leased, in the background. It may be called with Dispatcher.mu held.
	giveBack(results []pg.Claiming)
}

// beginClaim returns the part of a new claim that does not depend on the mode.
func (c *Call) beginClaim(s *ReadySet) Claim {
	c.apply(claimBegan)
	s.usedAt = time.Now()
	return Claim{Call: c, Set: s, Queue: s.queue, Waited: s.usedAt.Sub(c.arrived)}
}

// failClaim ends the call because its claim has failed.
func (c *Call) failClaim(err error) {
	c.finish(Outcome{err: fmt.Errorf("pop failed: %w", contract.MarkUnreachable(err))})
}

// Lease returns the ID of the lease. It is meaningless unless Leased is set.
func (c *Claim) Lease() uuid.UUID { return c.lease }

// GiveBack releases, in the background, all that the claim has leased. The delivery does not count.
func (c *Claim) GiveBack(results []pg.Claiming) {
	if c.Leased {
		c.whole.giveBack(results)
	}
}

// Messages returns the result of a claim with key or message delivery, and nil with partition delivery.
func (c *Claim) Messages() *delivery.Claimed {
	if claim, isMessageClaim := c.whole.(*messageClaim); isMessageClaim {
		return &claim.result
	}
	return nil
}

// The remaining methods are only for partition delivery.

func (c *Claim) ofPartitions() *partitionClaim { return c.whole.(*partitionClaim) }

// LeaseTime returns the duration of the lease.
func (c *Claim) LeaseTime() time.Duration {
	return time.Duration(c.ofPartitions().rows[0].LeaseSeconds) * time.Second
}

// Partition returns the partition of the result at the index.
func (c *Claim) Partition(index int) *catalog.Partition {
	return c.ofPartitions().entries[index].Partition()
}

// Held describes what the lease holds by the result at the index, without its transaction IDs.
func (c *Claim) Held(index int, result *pg.Claiming) leasecache.Part {
	return leasecache.Part{
		Partition: c.Partition(index), Queue: c.Queue, GroupID: c.Set.key.group, GroupName: c.Set.name,
		Generation: c.ofPartitions().generation, Conflates: c.NewestOnly, Widened: c.Skips,
		Cursor: result.Cursor, First: result.First, Last: result.Last, Acked: result.First - 1,
		Repeated: result.Repeated,
	}
}

// Scanned notes how many records the claim has read, and how many of them it delivers.
func (c *Claim) Scanned(read, delivered int64) {
	m := c.ofPartitions().mode
	m.d.mu.Lock()
	defer m.d.unlock()
	m.stride.Learn(read, delivered)
}

// OverRate notes that the group's rate limit has refused the claim.
func (c *Claim) OverRate() {
	m := c.ofPartitions().mode
	m.d.mu.Lock()
	defer m.d.unlock()
	m.rate.allowance = 0
}

// Outcome is the result of a call. The zero value means that there were no messages.
type Outcome struct {
	// Claim has committed, unless it is nil.
	Claim *Claim
	// Results has an element for each partition that a claim with partition delivery has tried.
	Results []pg.Claiming

	err error
	// hasAbandonedClaim says that the call gave up on a claim that has committed, or may still commit.
	hasAbandonedClaim bool
}

// Cached returns the segments of the result at the index if the claim was made from the cache, and otherwise nil.
func (o Outcome) Cached(index int) []*tail.Entry {
	if runs := o.Claim.ofPartitions().cached; runs != nil {
		return runs[index].segments
	}
	return nil
}

// mayHaveClaimed reports whether a claim has committed, or has an unknown outcome.
func (o Outcome) mayHaveClaimed() bool {
	return o.Claim != nil || o.hasAbandonedClaim || mayHaveCommitted(o.err)
}

func mayHaveCommitted(err error) bool {
	return errors.Is(err, contract.ErrResponseLost) || errors.Is(err, pg.ErrUnknownOutcome)
}
