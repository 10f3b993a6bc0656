package commit

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/broker/internal/process"
)

// batchOps are the kinds of calls that share flushes, as the families of the compatible broker call them.
var batchOps = [...]string{"push", "pop", "ack"}

// batching counts how calls share flushes.
type batching struct {
	batches, items [len(batchOps)]atomic.Int64
	flushes, busy  atomic.Int64 // busy in nanoseconds
	inFlight       atomic.Int64
	seconds        [len(batchOps)]prometheus.Observer
}

func newBatching(factory process.Metrics) *batching {
	s := prometheus.NewSummaryVec(prometheus.SummaryOpts{
		Name: "queen_batch_rtt_milliseconds", Help: "Flush (group commit) latency by the kind of work in the flush.",
		Objectives: map[float64]float64{0.5: 0.05, 0.95: 0.01, 0.99: 0.001},
	}, []string{"op"})
	factory.Register(s)
	t := &batching{}
	for i, op := range batchOps {
		t.seconds[i] = s.WithLabelValues(op)
	}
	return t
}

// carried is how much of each kind a flight holds: messages, pops, acknowledgements.
func (f *flight) carried() (n [len(batchOps)]int) {
	for _, p := range f.parts {
		n[0] += p.count()
	}
	n[1], n[2] = len(f.claims), len(f.acks)
	return n
}

func (t *batching) flushed(carried [len(batchOps)]int, took time.Duration) {
	t.inFlight.Add(-1)
	t.flushes.Add(1)
	t.busy.Add(int64(took))
	for op, n := range carried {
		if n > 0 {
			t.batches[op].Add(1)
			t.items[op].Add(int64(n))
			t.seconds[op].Observe(float64(took) / float64(time.Millisecond))
		}
	}
}

// waiting is how many calls wait for a flush of the lane.
func (l *lane) waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := len(l.claims) + len(l.acks)
	for _, q := range l.tenants.turns {
		n += len(q.groups) - q.head
	}
	return n
}

// Batching describes how requests have shared flushes (group commits) since the start.
type Batching struct {
	Ops       []BatchedOp
	Flushes   int64
	FlushTime time.Duration
	// Lanes is the number of lanes. InFlight counts the running flushes, and Waiting the requests that are queued for
	// one.
	Lanes, InFlight, Waiting int64
	// FillWaits is how many pops waited for a fuller batch, FillWait for how long together.
	FillWaits int64
	FillWait  time.Duration
	// Targeted pops name their partition, Wildcard ones do not.
	Targeted, Wildcard int64
}

// BatchedOp counts, for "push", "pop" or "ack", the flushes that carried any, and the items that they carried.
type BatchedOp struct {
	Op             string
	Batches, Items int64
}

// Batching returns the counts of flushes. It leaves those of pops at zero.
func (svc *Service) Batching() Batching {
	t := svc.metrics.batching
	out := Batching{
		Flushes: t.flushes.Load(), FlushTime: time.Duration(t.busy.Load()), Lanes: int64(len(svc.lanes) + 1),
		InFlight: t.inFlight.Load(),
	}
	for i, op := range batchOps {
		out.Ops = append(out.Ops, BatchedOp{op, t.batches[i].Load(), t.items[i].Load()})
	}
	for _, l := range append(svc.lanes[:len(svc.lanes):len(svc.lanes)], svc.claims) {
		out.Waiting += int64(l.waiting())
	}
	return out
}
