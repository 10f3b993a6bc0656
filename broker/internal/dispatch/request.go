package dispatch

import (
	"cmp"
	"time"

	"github.com/google/uuid"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
)

// MaxBatch is the most messages of one pop.
const MaxBatch = 10000

// Request is a pop with the state that lasts over all its attempts.
type Request struct {
	contract.PopRequest
	// Receive is nil unless the pop is an SQS receive.
	Receive *ReceiveTerms
	// Submitted is nil, or receives a value once the pop has submitted its first claims.
	Submitted chan struct{}
	// RegisterBy ends the wait for the registration of the group, unless it is zero.
	RegisterBy time.Time

	// expecting is the first call for which Expect was called, or nil.
	expecting *Call
}

// ReceiveTerms are what an SQS receive adds to a pop.
type ReceiveTerms struct {
	// Queue is the only version of the queue from which the pop may take messages.
	Queue *catalog.Queue
	// Visibility is the lease time. It may be zero.
	Visibility time.Duration
	// MaxReceives, if positive, is the number of deliveries after which the caller dead-letters a message.
	MaxReceives int
}

// Mode returns the requested delivery mode, with its default.
func (r *Request) Mode() contract.Delivery { return cmp.Or(r.Delivery, contract.PerPartition) }

// Conflates reports whether the request asks for conflation.
func (r *Request) Conflates() bool { return r.Conflation != nil && *r.Conflation }

// Conflicts reports whether the request contradicts the group's stored choice of conflation.
func (r *Request) Conflicts(stored bool) bool {
	return r.Conflation != nil && *r.Conflation != stored
}

// discovery is pg.Discovery in a form that can be compared.
type discovery struct {
	tenant          uuid.UUID
	namespace, task string
}

func (r *Request) discovery() discovery {
	text := func(s *string) string {
		if s == nil {
			return "\x00" // no name
		}
		return *s
	}
	return discovery{r.Tenant, text(r.Namespace), text(r.Task)}
}

// covers reports whether the pop would take from the queue.
func (r *Request) covers(q *catalog.Queue) bool {
	if !r.Discovery {
		return q.QueueKey == catalog.QueueKey{Tenant: r.Tenant, Name: r.Queue}
	}
	return r.Tenant == q.Tenant && (r.Namespace == nil || *r.Namespace == q.Namespace) &&
		(r.Task == nil || *r.Task == q.Task)
}

// shape adds the terms of the receive to its claim. It may be called on nil.
func (r *ReceiveTerms) shape(claim *delivery.Claim) {
	if r == nil {
		return
	}

	claim.QueueVersion = r.Queue.Version
	claim.LeaseTime = max(r.Visibility, time.Nanosecond) // zero would select the queue's
	claim.MaxAttempts = r.MaxReceives
	claim.FillsKeys = claim.Keyed && claim.Batch > 1
}
