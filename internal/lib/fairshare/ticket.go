package fairshare

import (
	"context"
	"time"
)

// Ticket is a request that has entered a Gate. Only the first call of Done or Leave has an effect, and none has on nil.
type Ticket struct {
	gate *Gate

	// The rest is guarded by Gate.mu.
	caller         *credential
	arrived, began time.Time
	// admitted is closed when a request that has had to wait may run.
	admitted chan struct{}
	// generation is the tenant's when the request began.
	generation int
	// latency is nil unless the caller is quiet. demand is the caller's on arrival.
	latency *latency
	demand  int
	// crowd is how many requests each limited tenant was running then, on average.
	crowd int
	// passing says that the limit does not apply, and alone that the request is a probe.
	passing, alone bool
	ended          bool
}

// Done ends a request that has been served. Call it before writing the response, whose speed the client decides.
func (t *Ticket) Done() {
	if t != nil {
		t.gate.end(t, true)
	}
}

// Leave ends the share of a request whose duration says nothing about the load: it has failed, or begins to wait.
func (t *Ticket) Leave() {
	if t != nil {
		t.gate.end(t, false)
	}
}

type ticketKey struct{}

// With returns a context for Leave.
func With(ctx context.Context, t *Ticket) context.Context {
	if t == nil {
		return ctx
	}
	return context.WithValue(ctx, ticketKey{}, t)
}

// Tickets are those of the requests that wait for one piece of work.
type Tickets interface {
	// Leave calls Leave on each.
	Leave()
}

// WithAll is With for work that several requests wait for.
func WithAll(ctx context.Context, tickets Tickets) context.Context {
	return context.WithValue(ctx, ticketKey{}, tickets)
}

// Leave calls Leave on the context's tickets, if any. A long poll must call it before it waits.
func Leave(ctx context.Context) {
	if tickets, found := ctx.Value(ticketKey{}).(Tickets); found {
		tickets.Leave()
	}
}
