package process

import (
	"context"
	"slices"
	"sync"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/contract"
	"waggle/pg"
)

func spanContextOf(p contract.TracedPush) trace.SpanContext {
	return trace.NewSpanContext(trace.SpanContextConfig{
		TraceID: p.TraceID, SpanID: p.SpanID, TraceFlags: trace.FlagsSampled, Remote: true,
	})
}

const (
	// recentPushes is how many traced pushes, to this broker and to others, are remembered for the pops that deliver
	// them.
	recentPushes = 2048
)

// Spans creates the OpenTelemetry spans of flushes and wakes, and links pops to pushes. It is nil without tracing. Of
// then returns nil, and the other methods are needed only for work that has a span.
type Spans struct {
	tracer trace.Tracer

	mu sync.Mutex // guards the rest
	// recent are the last traced pushes by place, the oldest first; order is a ring of the places in which they came.
	recent map[pg.LogName][]contract.TracedPush
	order  []pg.LogName
	next   int
}

// NewSpans returns nil for a nil tracer.
func NewSpans(tracer trace.Tracer) *Spans {
	if tracer == nil {
		return nil
	}
	return &Spans{tracer: tracer, recent: map[pg.LogName][]contract.TracedPush{}}
}

// Of returns the span of the context's request, or nil unless it is sampled.
func (s *Spans) Of(ctx context.Context) trace.Span {
	if s == nil {
		return nil
	}
	if span := trace.SpanFromContext(ctx); span.IsRecording() {
		return span
	}
	return nil
}

// StartFlush starts the span of a commit in the trace of its first request, and links it with the others. It returns
// nil without requests.
func (s *Spans) StartFlush(ctx context.Context, calls []trace.Span, partitions, acks, claims int) trace.Span {
	if len(calls) == 0 {
		return nil
	}
	links := make([]trace.Link, 0, len(calls)-1)
	for _, call := range calls[1:] {
		links = append(links, trace.Link{SpanContext: call.SpanContext()})
	}
	_, span := s.tracer.Start(trace.ContextWithSpan(ctx, calls[0]), "flush", trace.WithSpanKind(trace.SpanKindClient),
		trace.WithLinks(links...),
		trace.WithAttributes(attribute.String("db.system.name", "postgresql"),
			attribute.Int("waggle.partitions", partitions),
			attribute.Int("waggle.acks", acks), attribute.Int("waggle.claims", claims)))
	for _, call := range calls[1:] {
		call.AddLink(trace.Link{SpanContext: span.SpanContext()})
	}
	return span
}

// EndFlush ends a span of StartFlush, which may be nil.
func (s *Spans) EndFlush(span trace.Span, err error) {
	if span == nil {
		return
	}
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
	}
	span.End()
}

// AddPush caches a traced push for LinkPushes, and evicts the oldest if the cache is full.
func (s *Spans) AddPush(at pg.LogName, push contract.TracedPush) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(s.recent[at], push) { // frames may come twice
		return
	}
	if len(s.order) < recentPushes {
		s.order = append(s.order, at)
	} else {
		s.forgetOldest(s.order[s.next])
		s.order[s.next] = at
		s.next = (s.next + 1) % recentPushes
	}
	s.recent[at] = append(s.recent[at], push)
}

func (s *Spans) forgetOldest(at pg.LogName) {
	if left := s.recent[at][1:]; len(left) > 0 {
		s.recent[at] = left
	} else {
		delete(s.recent, at)
	}
}

// StartWake starts the span of a traced wake, and caches its push.
func (s *Spans) StartWake(ctx context.Context, wake contract.PushWake) trace.Span {
	s.AddPush(pg.LogName{Tenant: wake.Tenant, Queue: wake.Queue, Partition: wake.Partition}, *wake.Trace)

	ctx = trace.ContextWithRemoteSpanContext(ctx, spanContextOf(*wake.Trace))
	attributes := trace.WithAttributes(partitionAttributes(wake.Queue, wake.Partition)...)
	_, span := s.tracer.Start(ctx, "wake", trace.WithSpanKind(trace.SpanKindConsumer), attributes)
	return span
}

// partitionAttributes name a partition as the semantic conventions for messaging do.
func partitionAttributes(queue, partition string) []attribute.KeyValue {
	return []attribute.KeyValue{
		attribute.String("messaging.system", "waggle"), attribute.String("messaging.destination.name", queue),
		attribute.String("messaging.destination.partition.id", partition),
	}
}

// LinkPushes links a pop's span to the cached pushes of a partition for which delivered is true.
func (s *Spans) LinkPushes(pop trace.Span, at pg.LogName, delivered func(contract.TracedPush) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, push := range s.recent[at] {
		if delivered(push) {
			attributes := partitionAttributes(at.Queue, at.Partition)
			pop.AddLink(trace.Link{SpanContext: spanContextOf(push), Attributes: attributes})
		}
	}
}
