package dispatch

import (
	"errors"
	"time"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"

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

	// entries and claims have an element for each partition to try.
	entries []*readyEntry
	claims  []pg.Claim
	// held counts the entries that the lease holds, as far as this broker knows. It is guarded by Dispatcher.mu.
	held int
	// recalled has the cached segments that the claim takes from each entry, or is nil. It is cleared with the result,
	// so that a long lease does not keep them in memory.
	recalled []recalled
	// generation is the group's, as far as it was known when the claim was made.
	generation int64
	// messages replaces entries and claims with key or message delivery.
	messages *messageClaim
}

// Rows implements commit.Claim.
func (j *Claim) Rows() []pg.Claim { return j.claims }

// Span implements commit.Claim.
func (j *Claim) Span() trace.Span { return j.Call.span }

// Abandoned implements commit.Claim.
func (j *Claim) Abandoned() bool { return j.Call.gone.Load() }

// Lease returns the ID of the lease. It is meaningless unless Leased is set.
func (j *Claim) Lease() uuid.UUID {
	if j.messages != nil {
		return j.messages.claim.Lease
	}
	return j.claims[0].Lease
}

// LeaseTime returns the duration of a lease with partition delivery.
func (j *Claim) LeaseTime() time.Duration {
	return time.Duration(j.claims[0].LeaseSeconds) * time.Second
}

// Partition returns the partition of the result at the index.
func (j *Claim) Partition(index int) *catalog.Partition { return j.entries[index].partition }

// Messages returns the result of a claim with key or message delivery, and nil with partition delivery.
func (j *Claim) Messages() *delivery.Claimed {
	if j.messages == nil {
		return nil
	}
	return &j.messages.claimed
}

// Held describes what the lease holds by the i-th result, without its transaction IDs.
func (j *Claim) Held(i int, c *pg.Claiming) leasecache.Part {
	return leasecache.Part{
		Partition: j.entries[i].partition, Queue: j.Queue, GroupID: j.Set.key.group, Generation: j.generation,
		GroupName: j.Set.name,
		Conflates: j.NewestOnly, Cursor: c.Cursor, First: c.First, Last: c.Last, Acked: c.First - 1,
		Widened: j.Skips, Repeated: c.Repeated,
	}
}

// Outcome is the result of a call. The zero value means that there were no messages.
type Outcome struct {
	// Claim has committed, unless it is nil.
	Claim *Claim
	// Results has an element for each partition that a claim with partition delivery has tried.
	Results  []pg.Claiming
	recalled []recalled
	err      error
}

// Cached returns the segments of the result at the index if the claim was made from the cache, and otherwise nil.
func (o Outcome) Cached(index int) []*tail.Entry {
	if o.recalled == nil {
		return nil
	}
	return o.recalled[index].segments
}

// mayHaveClaimed reports whether a claim has committed, or has an unknown outcome.
func (o Outcome) mayHaveClaimed() bool {
	return o.Claim != nil || errors.Is(o.err, contract.ErrResponseLost) || errors.Is(o.err, pg.ErrUnknownOutcome)
}
