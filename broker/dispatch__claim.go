package broker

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

type claimJob struct {
	call       *popCall
	set        *readySet
	queue      *catalog.Queue
	newestOnly bool
	piloted    *Piloted
	leased     bool
	batch      int
	skips      bool

	// entries and claims have an element for each partition to try.
	entries []*readyEntry
	claims  []pg.Claim
	// held counts the entries that the lease holds, as far as this broker knows. It is guarded by watch.mu.
	held int
	// recalled has the cached segments that the claim takes from each entry, or is nil. It is cleared with the result, so that a long lease does not keep them in memory.
	recalled []recalled
	// generation is the group's, as far as it was known when the claim was made.
	generation int64
	// messages replaces entries and claims with key or message delivery.
	messages *messageClaim
}

// Rows implements commit.Claim.
func (j *claimJob) Rows() []pg.Claim { return j.claims }

// Span implements commit.Claim.
func (j *claimJob) Span() trace.Span { return j.call.span }

// Abandoned implements commit.Claim.
func (j *claimJob) Abandoned() bool { return j.call.gone.Load() }

// Lease returns the ID of the lease. It is meaningless unless Leased is set.
func (j *claimJob) Lease() uuid.UUID {
	if j.messages != nil {
		return j.messages.claim.Lease
	}
	return j.claims[0].Lease
}

// LeaseTime returns the duration of a lease with partition delivery.
func (j *claimJob) LeaseTime() time.Duration {
	return time.Duration(j.claims[0].LeaseSeconds) * time.Second
}

// Partition returns the partition of the result at the index.
func (j *claimJob) Partition(index int) *catalog.Partition { return j.entries[index].partition }

// Messages returns the result of a claim with key or message delivery, and nil with partition delivery.
func (j *claimJob) Messages() *delivery.Claimed {
	if j.messages == nil {
		return nil
	}
	return &j.messages.claimed
}

// holds is what the job's lease holds of its i-th entry.
func (j *claimJob) holds(i int, c *pg.Claiming) leasecache.Part {
	return leasecache.Part{
		Partition: j.entries[i].partition, Queue: j.queue, GroupID: j.set.key.group, Generation: j.generation, GroupName: j.set.name,
		Conflates: j.newestOnly, Cursor: c.Cursor, First: c.First, Last: c.Last, Acked: c.First - 1,
		Widened: j.skips, Repeated: c.Repeated,
	}
}

// popOutcome ends a call: something claimed, a failure, or neither.
type popOutcome struct {
	job      *claimJob
	claims   []pg.Claiming
	recalled []recalled
	err      error
}

// Cached returns the segments of the result at the index if the claim was made from the cache, and otherwise nil.
func (o popOutcome) Cached(index int) []*tail.Entry {
	if o.recalled == nil {
		return nil
	}
	return o.recalled[index].segments
}

// mayHaveClaimed reports whether a claim has committed, or has an unknown outcome.
func (o popOutcome) mayHaveClaimed() bool {
	return o.job != nil || errors.Is(o.err, contract.ErrResponseLost) || errors.Is(o.err, pg.ErrUnknownOutcome)
}
