package contract

import (
	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/delivery"
)

// Hints notifies peer brokers after a commit. Its methods must not block. Notifications may be lost, because peers also
// poll.
type Hints interface {
	// Wake says that the partition may have messages to deliver.
	Wake(tenant uuid.UUID, queue, partition string)
	// Invalidate says that the queue's options have a new version, or that the queue is gone.
	Invalidate(tenant uuid.UUID, queue string, version int64)
	// CursorsMoved says that a seek or a deletion has changed the group's cursors.
	CursorsMoved(tenant uuid.UUID, queue, group string)
}

// PushWake is the hint that follows an append.
type PushWake struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Partition name where the messages were appended.
	Queue, Partition string
	// Trace is nil unless the push was traced.
	Trace *TracedPush
	// Claimed are the row IDs of the consumer groups for which the sender claims the messages itself.
	Claimed []int64
	// Message is zero unless exactly one was appended.
	Message delivery.Announcement
}

// TracedPush is what a traced push appended to one partition.
type TracedPush struct {
	TraceID trace.TraceID
	SpanID  trace.SpanID
	// First and Last are the offsets of its records.
	First, Last int64
}

// NoHints is the Hints of a broker without a mesh.
type NoHints struct{}

// Wake does nothing.
func (NoHints) Wake(uuid.UUID, string, string) {}

// Invalidate does nothing.
func (NoHints) Invalidate(uuid.UUID, string, int64) {}

// CursorsMoved does nothing.
func (NoHints) CursorsMoved(uuid.UUID, string, string) {}
