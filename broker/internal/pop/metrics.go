package pop

import (
	"slices"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/catalog"
	"waggle/broker/internal/contract"
	"waggle/broker/internal/dispatch"
	"waggle/broker/internal/process"
	"waggle/internal/domain/tally"
	"waggle/pg"
)

type metrics struct {
	pops        process.Counters
	popMessages prometheus.Counter
	// targeted counts the pops that name a partition, and wildcard the others.
	targeted, wildcard atomic.Int64
}

func newMetrics(factory process.Metrics) *metrics {
	return &metrics{
		pops:        factory.Counters("pops_total", "Pops by outcome.", "result", "messages", "empty", "failed"),
		popMessages: factory.Counter("pop_messages_total", "Messages delivered to consumers."),
	}
}

func (m *metrics) popped(answer *PopAnswer, err error) {
	switch {
	case err != nil:
		m.pops["failed"].Inc()
	case answer.empty():
		m.pops["empty"].Inc()
	default:
		m.pops["messages"].Inc()
		for i := range answer.Parts {
			m.popMessages.Add(float64(len(answer.Parts[i].Messages)))
		}
	}
}

// countDelivered counts the messages of a response, their age by the database's clock, the redeliveries, and the jobs
// that need no ack.
func (svc *Service) countDelivered(q *catalog.Queue, req *dispatch.Request, parts []PopPart) {
	q.Activity.CountPop()
	now := svc.clock.Micros()

	var counts tally.Counts
	for i := range parts {
		lagMillis := max((now-parts[i].Messages[0].CreatedAt.UnixMicro())/1000, 0)
		q.Activity.CountDelivered(len(parts[i].Messages), lagMillis)
		counts.Retried += parts[i].redeliveries(req.Receive)
		if req.AutoAck {
			counts.Completed += int64(len(parts[i].Messages))
		}
	}
	svc.tally.Add(q.TallyGroup(req.Group), counts)

	if req.Discovery { // it may wait for thousands of queues, so it counts only where it is served
		svc.tally.See(q.TallyGroup(req.Group), contract.WorkerOf(&req.Consumer))
	}
}

// redeliveries leaves out the messages that an SQS receive, if there is one, moves to its dead-letter queue.
func (p *PopPart) redeliveries(receive *dispatch.ReceiveTerms) (count int64) {
	if p.Attempts == nil && p.Attempt > 1 {
		return int64(p.Repeated)
	}

	for _, attempt := range p.Attempts {
		overdue := receive != nil && receive.MaxReceives > 0 && attempt > receive.MaxReceives
		if attempt > 1 && !overdue {
			count++
		}
	}
	return count
}

// linkPushes links a traced pop to the traced pushes of its messages.
func linkPushes(tracing *process.Spans, pop trace.Span, outcome dispatch.Outcome, answer *PopAnswer) {
	if pop == nil {
		return
	}

	q := outcome.Claim.Queue
	for i := range answer.Parts {
		part := &answer.Parts[i]
		tracing.LinkPushes(pop, q.LogName(part.Partition), func(push contract.TracedPush) bool {
			at, _ := slices.BinarySearch(part.Offsets, push.First)
			return at < len(part.Offsets) && part.Offsets[at] <= push.Last
		})
	}
	for i := range outcome.Results {
		given := &outcome.Results[i]
		tracing.LinkPushes(pop, q.LogName(outcome.Claim.Partition(i).Name), func(push contract.TracedPush) bool {
			return given.Outcome == pg.Claimed && push.First <= given.Last && push.Last >= given.First
		})
	}
}

// popArrived counts a pop by whether it names its partition.
func (m *metrics) popArrived(pinned bool) {
	if pinned {
		m.targeted.Add(1)
	} else {
		m.wildcard.Add(1)
	}
}

// Arrivals counts the pops that named a partition, and those that did not.
func (svc *Service) Arrivals() (targeted, wildcard int64) {
	return svc.metrics.targeted.Load(), svc.metrics.wildcard.Load()
}
