package broker

import (
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/catalog"
	"waggle/pg"
)

// maxAckSkips is how often an ack may find its cursor locked before it waits for it on a connection of its own.
const maxAckSkips = 3

// ackJob moves one cursor in a flush. It serves acks that complete messages at known offsets, under a live lease.
type ackJob struct {
	ack       pg.Ack
	partition *catalog.Partition
	done      func(*pg.Acking, error)
	span      trace.Span
	ends      bool
	group     int64
	passed    bool

	skips int
	tries int
}

// SubmitAck queues the ack for its partition's lane, so two acks of one cursor never race. It does not wait.
func (svc *commitService) SubmitAck(j *ackJob) { svc.laneOf(j.partition).ack(j) }

func (j *ackJob) answer(a *pg.Acking, err error) { j.done(a, err) }

func (j *ackJob) skip() bool {
	j.skips++
	return j.skips < maxAckSkips
}
