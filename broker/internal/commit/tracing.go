package commit

import (
	"context"
	"slices"

	"go.opentelemetry.io/otel/trace"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/process"
)

// flushLinks is how many traced calls one flush is linked with: the SDK keeps no more.
const flushLinks = 128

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
		add(j.Span)
	}
	for _, j := range f.claims {
		add(j.Span())
	}
	return calls
}

// startSpan begins the span of a flush. It belongs to the trace of the first traced call that the flush carries; it and
// the others are linked with each other. Without a traced call there is none.
func (f *flight) startSpan(ctx context.Context, s *process.Spans) trace.Span {
	if s == nil {
		return nil
	}
	return s.StartFlush(ctx, f.tracedCalls(), len(f.parts), len(f.acks), len(f.claims))
}

// tracePushes remembers the traced pushes that were appended to a partition from base on, and returns the first of
// them.
func (p *part) tracePushes(s *process.Spans, base int64) *contract.TracedPush {
	if s == nil {
		return nil
	}
	var first *contract.TracedPush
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
		push := contract.TracedPush{
			TraceID: c.TraceID(), SpanID: c.SpanID(), First: base + int64(begin), Last: base + int64(at) - 1,
		}
		s.AddPush(p.queue.LogName(p.partition.Name), push)
		if first == nil {
			first = &push
		}
	}
	return first
}
