package web

import (
	"net/http"
	"sync"

	"waggle/internal/lib/fairshare"
)

// unshared has the tenant routes that never wait at the gate.
var unshared = map[string]bool{
	// A delay would let a lease expire, or keep a worker from stopping.
	"/api/v1/lease/:leaseId/extend": true,
	"/api/v1/pop/waits/:id/end":     true,
	// This costs nothing, and a client that must leave a broker needs it at once.
	"/api/v1/brokers": true,
}

// ephemeralPop may wait on a peer, which cannot end its share here. It only waits for its turn.
const ephemeralPop = "/api/v1/ephemeral/pop"

func (x *Exchange) gateCaller() fairshare.Caller {
	return fairshare.Caller{Tenant: x.Tenant, Credential: x.ProducerSub}
}

// ShareFairly sends the requests of a tenant route through the gate. One with a body enters when that has arrived.
func (e *Env) ShareFairly(r *Route) {
	if e.Gate == nil || !r.Scoped || unshared[r.Pattern] {
		return
	}

	for method, handle := range r.Methods {
		operation := method + " " + r.Pattern
		uploads := method == http.MethodPost || method == http.MethodPut
		r.Methods[method] = func(x *Exchange) {
			x.operation = operation
			switch {
			case uploads && x.R.ContentLength != 0:
				handle(x)
			case !x.enterGate(0):
			case x.KeyHasEnded():
				x.RefuseCredential(KeyEnded)
			default:
				handle(x)
			}
		}
	}
}

// enterGate waits for the request's turn, unless it has had it. After false, the request has been answered.
func (x *Exchange) enterGate(bodyBytes int) bool {
	if x.operation == "" || x.ticket != nil {
		return true
	}

	ticket, err := x.env.Gate.Enter(x.Context(), x.gateCaller(), fairshare.KindOf(x.operation, bodyBytes))
	if err != nil {
		x.FailServer("the request was cancelled while it waited for its turn; retry it", overloaded)
		x.Status = StatusClientGone
		return false
	}

	x.ticket = ticket
	x.R = x.R.WithContext(fairshare.With(x.Context(), ticket))
	if x.Pattern == ephemeralPop {
		ticket.Leave()
	}
	return true
}

// leaveGate ends the request's share as its response begins.
func (x *Exchange) leaveGate(status int) {
	if status >= http.StatusBadRequest {
		x.ticket.Leave()
		return
	}
	x.ticket.Done()
}

// EndShare gives up the request's share of the gate, as it must before it waits for a peer.
func (x *Exchange) EndShare() { x.ticket.Leave() }

// Turns keeps requests that may read for many seconds from taking all connections to the database.
type Turns struct{ free *fairshare.Semaphore }

// NewTurns returns turns for that many requests at a time.
func NewTurns(count int) Turns { return Turns{fairshare.NewSemaphore(count)} }

// Limit makes a handler wait for its turn. A turn ends when the answer begins, because the client may read slowly.
func (t Turns) Limit(h Handler) Handler {
	return func(x *Exchange) {
		if t.free.Acquire(x.Context(), x.gateCaller()) != nil {
			x.Status = StatusClientGone
			return
		}
		x.looked = sync.OnceFunc(t.free.Release)
		defer x.looked()
		h(x)
	}
}
