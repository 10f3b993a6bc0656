package broker

import (
	"cmp"
	"errors"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
	"waggle/broker/internal/process"
)

// popRequest is a pop with the state that lasts over all its attempts.
type popRequest struct {
	contract.PopRequest
	sqs        *receiveTerms
	parked     chan struct{}
	registerBy time.Time

	// expecting is the first call for which expect was called, or nil.
	expecting *popCall
}

// receiveTerms are what an SQS receive adds to a pop.
type receiveTerms struct {
	// Queue is the only version of the queue from which the pop may take messages.
	Queue *catalog.Queue
	// Visibility is the lease time. It may be zero.
	Visibility time.Duration
	// MaxReceives, if positive, is the number of deliveries after which the caller dead-letters a message.
	MaxReceives int
}

func (r *popRequest) mode() contract.Delivery { return cmp.Or(r.Delivery, contract.PerPartition) }

func (r *popRequest) conflates() bool { return r.Conflation != nil && *r.Conflation }

func (r *popRequest) conflicts(stored bool) bool {
	return r.Conflation != nil && *r.Conflation != stored
}

// errAppeared begins a call anew because there is a queue that it waited for.
var errAppeared = errors.New("queue was created during the pop")

// discovery is pg.Discovery in a form that can be compared.
type discovery struct {
	tenant          uuid.UUID
	namespace, task string
}

func (r *popRequest) discovery() discovery {
	text := func(s *string) string {
		if s == nil {
			return "\x00" // no name
		}
		return *s
	}
	return discovery{r.Tenant, text(r.Namespace), text(r.Task)}
}

// covers tells whether the pop would take from the queue.
func (r *popRequest) covers(q *catalog.Queue) bool {
	if !r.Discovery {
		return q.QueueKey == catalog.QueueKey{Tenant: r.Tenant, Name: r.Queue}
	}
	return r.Tenant == q.Tenant && (r.Namespace == nil || *r.Namespace == q.Namespace) && (r.Task == nil || *r.Task == q.Task)
}

// leftOut is a queue that a discovery did not wait for, and how many registrations had ended there.
type leftOut struct {
	activity      *process.Activity
	registrations int64
}

// expects tells whether a call that takes from the queue came before it.
func (c *popCall) expects(q *catalog.Queue, partition string, timing *dispatchTiming) bool {
	return q.CreatedAt.After(c.arrived.Add(-timing.LateQueue)) && (partition == "" || !c.req.Pinned || c.req.Partition == partition)
}

// maxConflated bounds the partitions of a conflated pop that names no number of its own.
const maxConflated = maxCandidates

// partitions is how many partitions of the set one claim may give the call, 0 for no cap; called with mu held.
func (c *popCall) partitions(s *readySet) int {
	switch {
	case c.piloted != nil:
		return max(c.piloted.Partitions, 0)
	case c.req.Pinned:
		return 1
	case s.group.Conflation && c.req.PartitionsDefault:
		return min(c.req.Batch, maxConflated)
	}
	return max(c.req.Partitions, 0)
}

// shape adds the terms of the receive to its claim. It may be called on nil.
func (r *receiveTerms) shape(claim *delivery.Claim) {
	if r == nil {
		return
	}

	claim.QueueVersion = r.Queue.Version
	claim.LeaseTime = max(r.Visibility, time.Nanosecond) // zero would select the queue's
	claim.MaxAttempts = r.MaxReceives
	claim.FillsKeys = claim.Keyed && claim.Batch > 1
}
