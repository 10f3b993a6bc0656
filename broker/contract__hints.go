package broker

import (
	"github.com/google/uuid"
	"go.opentelemetry.io/otel/trace"
)

// Hints tell other brokers what happened here. They are sent after the commit, never block, and may be lost.
type Hints interface {
	// Wake says that the partition may have something for its groups.
	Wake(tenant uuid.UUID, queue, partition string)
	// Invalidate says that the queue's options have a new version, or that the queue is gone.
	Invalidate(tenant uuid.UUID, queue string, version int64)
	// CursorsMoved says that the group's cursors in the queue were moved, or removed, by something else than consuming.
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
}

// TracedPush is what a traced push appended to one partition.
type TracedPush struct {
	TraceID trace.TraceID
	SpanID  trace.SpanID
	// First and Last are the offsets of its records.
	First, Last int64
}

type noHints struct{}

func (noHints) Wake(uuid.UUID, string, string) {}

func (noHints) Invalidate(uuid.UUID, string, int64) {}

func (noHints) CursorsMoved(uuid.UUID, string, string) {}
