package commit

import (
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/catalog"
	"waggle/pg"
)

// maxAckSkips is how often an ack may find its cursor locked before it waits for it on a connection of its own.
const maxAckSkips = 3

// Ack moves one cursor in a flush. It serves acks that complete messages at known offsets, under a live lease.
type Ack struct {
	// Row has the cursor, the lease and the offset.
	Row pg.Ack
	// Partition selects the lane.
	Partition *catalog.Partition
	// Done is called once, and must not block. Its result is nil after an error, or if the cursor was locked or is
	// gone.
	Done func(*pg.Acking, error)
	// Span is that of the request, or nil.
	Span trace.Span
	// EndsLease says that the ack frees the partition for the group with GroupID, so that a claim can share its flush.
	EndsLease bool
	GroupID   int64
	// PassedOn says that one has. Read it after Done.
	PassedOn bool

	skips int
	tries int
}

// SubmitAck queues the ack for its partition's lane, so two acks of one cursor never race. It does not wait.
func (svc *Service) SubmitAck(j *Ack) { svc.laneOf(j.Partition).ack(j) }

func (j *Ack) answer(a *pg.Acking, err error) { j.Done(a, err) }

func (j *Ack) skip() bool {
	j.skips++
	return j.skips < maxAckSkips
}
