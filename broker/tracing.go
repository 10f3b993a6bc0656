package broker

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/google/uuid"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"waggle/pg"
)

// TracedPush is what a traced push appended to one partition.
type TracedPush struct {
	TraceID trace.TraceID
	SpanID  trace.SpanID
	// First and Last are the offsets of its records.
	First, Last int64
}

func (p TracedPush) spanContext() trace.SpanContext {
	return trace.NewSpanContext(trace.SpanContextConfig{TraceID: p.TraceID, SpanID: p.SpanID, TraceFlags: trace.FlagsSampled, Remote: true})
}

const (
	// recentPushes is how many traced pushes, to this broker and to others, are remembered for the pops that deliver them.
	recentPushes = 2048
	// flushLinks is how many traced calls one flush is linked with: the SDK keeps no more.
	flushLinks = 128
)

// spans makes the data plane's part of traces. A nil one makes nothing and costs nothing: each method asks that first.
// Spans of calls come with the context; those that are not sampled count as none.
type spans struct {
	tracer trace.Tracer

	mu sync.Mutex // guards the rest
	// recent are the last traced pushes by place, the oldest first; order is a ring of the places in which they came.
	recent map[tracedPlace][]TracedPush
	order  []tracedPlace
	next   int
}

type tracedPlace struct {
	tenant           uuid.UUID
	queue, partition string
}

func newSpans(tracer trace.Tracer) *spans {
	if tracer == nil {
		return nil
	}
	return &spans{tracer: tracer, recent: map[tracedPlace][]TracedPush{}}
}

// of returns the span of the call that the context belongs to, nil for none.
func (s *spans) of(ctx context.Context) trace.Span {
	if s == nil {
		return nil
	}
	if span := trace.SpanFromContext(ctx); span.IsRecording() {
		return span
	}
	return nil
}

// flush begins the span of a flush. It belongs to the trace of the first traced call that the flush carries; it and the
// others are linked with each other. Without a traced call there is none.
func (s *spans) flush(ctx context.Context, f *flight) trace.Span {
	if s == nil {
		return nil
	}
	return s.transaction(ctx, f.tracedCalls(), len(f.parts), len(f.acks), len(f.claims))
}

// bundle begins the span of a bundle's transaction, which carries one call alone. It ends with bundled.
func (s *spans) bundle(ctx context.Context, u *bundle) trace.Span {
	call := s.of(ctx)
	if call == nil {
		return nil
	}
	return s.transaction(ctx, []trace.Span{call}, len(u.parts), len(u.sets), 0)
}

func (s *spans) transaction(ctx context.Context, calls []trace.Span, partitions, acks, claims int) trace.Span {
	if len(calls) == 0 {
		return nil
	}
	links := make([]trace.Link, 0, len(calls)-1)
	for _, call := range calls[1:] {
		links = append(links, trace.Link{SpanContext: call.SpanContext()})
	}
	_, span := s.tracer.Start(trace.ContextWithSpan(ctx, calls[0]), "flush", trace.WithSpanKind(trace.SpanKindClient), trace.WithLinks(links...),
		trace.WithAttributes(attribute.String("db.system.name", "postgresql"), attribute.Int("waggle.partitions", partitions),
			attribute.Int("waggle.acks", acks), attribute.Int("waggle.claims", claims)))
	for _, call := range calls[1:] {
		call.AddLink(trace.Link{SpanContext: span.SpanContext()})
	}
	return span
}

// flushed ends what flush began.
func (s *spans) flushed(span trace.Span, err error) {
	if span == nil {
		return
	}
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
	}
	span.End()
}

// bundled ends what bundle began. What was rolled back because of what stood in the tables is no failure.
func (s *spans) bundled(span trace.Span, err error) {
	if span == nil {
		return
	}
	var rollback *Rollback
	switch {
	case errors.As(err, &rollback):
		span.SetAttributes(rolledBack.String(rollback.Reason))
		err = nil
	case errors.Is(err, errAgain):
		span.SetAttributes(rolledBack.String("again"))
		err = nil
	case errors.Is(err, ErrNotFound), errors.Is(err, ErrNoDeadLetter):
		span.SetAttributes(rolledBack.String("not_found"))
		err = nil
	}
	s.flushed(span, err)
}

// rolledBack says why a bundle's transaction wrote nothing: a reason of the contract, again when it is tried
// once more, or not_found.
const rolledBack = attribute.Key("waggle.rolled_back")

// tracedCalls are the spans of the calls that the flight works for, each once.
func (f *flight) tracedCalls() (calls []trace.Span) {
	add := func(span trace.Span) {
		if span != nil && len(calls) <= flushLinks && !slices.Contains(calls, span) {
			calls = append(calls, span)
		}
	}
	for _, p := range f.parts {
		for _, g := range p.groups {
			add(g.span)
		}
	}
	for _, j := range f.acks {
		add(j.span)
	}
	for _, j := range f.claims {
		add(j.call.span)
	}
	return calls
}

// stored remembers the traced pushes that were appended to a partition from base on, and returns the first of them.
func (s *spans) stored(p *part, base int64) *TracedPush {
	if s == nil {
		return nil
	}
	var first *TracedPush
	at := 0
	for _, g := range p.groups {
		begin := at
		for _, r := range g.records { // those that were duplicates are not among the part's
			if at < len(p.records) && p.records[at] == r {
				at++
			}
		}
		if g.span == nil || at == begin {
			continue
		}
		c := g.span.SpanContext()
		push := TracedPush{TraceID: c.TraceID(), SpanID: c.SpanID(), First: base + int64(begin), Last: base + int64(at) - 1}
		s.remember(tracedPlace{p.queue.tenant, p.queue.name, p.partition.name}, push)
		if first == nil {
			first = &push
		}
	}
	return first
}

func (s *spans) remember(at tracedPlace, push TracedPush) {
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

func (s *spans) forgetOldest(at tracedPlace) {
	if left := s.recent[at][1:]; len(left) > 0 {
		s.recent[at] = left
	} else {
		delete(s.recent, at)
	}
}

// delivered links a pop with the traced pushes of what it was given.
func (s *spans) delivered(pop trace.Span, outcome popOutcome, answer *PopAnswer) {
	if pop == nil {
		return
	}
	q := outcome.job.queue
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range answer.Parts {
		part := &answer.Parts[i]
		for _, push := range s.recent[tracedPlace{q.tenant, q.name, part.Partition}] {
			at, _ := slices.BinarySearch(part.Offsets, push.First)
			if at < len(part.Offsets) && part.Offsets[at] <= push.Last {
				attributes := partitionAttributes(q.name, part.Partition)
				pop.AddLink(trace.Link{SpanContext: push.spanContext(), Attributes: attributes})
			}
		}
	}
	for i := range outcome.claims {
		given, name := &outcome.claims[i], outcome.job.entries[i].partition.name
		if given.Outcome != pg.Claimed {
			continue
		}
		for _, push := range s.recent[tracedPlace{q.tenant, q.name, name}] {
			if push.First <= given.Last && push.Last >= given.First {
				pop.AddLink(trace.Link{SpanContext: push.spanContext(), Attributes: partitionAttributes(q.name, name)})
			}
		}
	}
}

// HandleTracedWake is HandleWake for a wake that a traced push led to. The span says when the wake came.
func (b *Broker) HandleTracedWake(tenant uuid.UUID, queue, partition string, push TracedPush) {
	b.HandlePushWake(PushWake{Tenant: tenant, Queue: queue, Partition: partition, Trace: &push})
}

// woken starts the span of a traced wake.
func (s *spans) woken(ctx context.Context, wake PushWake) trace.Span {
	s.remember(tracedPlace{wake.Tenant, wake.Queue, wake.Partition}, *wake.Trace)

	ctx = trace.ContextWithRemoteSpanContext(ctx, wake.Trace.spanContext())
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
