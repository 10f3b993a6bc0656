package api

import (
	"net/http"

	"waggle/internal/lib/fairshare"
)

// unshared has the tenant routes that never wait at the gate.
var unshared = map[string]bool{
	// A delay would let a lease expire, or keep a worker from stopping.
	"/api/v1/lease/:leaseId/extend": true,
	"/api/v1/pop/waits/:id/end":     true,
}

// ephemeralPop may wait on a peer, which cannot end its share here. It only waits for its turn.
const ephemeralPop = "/api/v1/ephemeral/pop"

func (x *exchange) gateCaller() fairshare.Caller {
	return fairshare.Caller{Tenant: x.tenant, Credential: x.producerSub}
}

// shareFairly sends the requests of a tenant route through the gate. One with a body enters when that has arrived.
func (s *Server) shareFairly(r *route) {
	if s.parts.Gate == nil || !r.scoped || unshared[r.pattern] {
		return
	}

	for method, handle := range r.methods {
		operation := method + " " + r.pattern
		uploads := method == http.MethodPost || method == http.MethodPut
		r.methods[method] = func(x *exchange) {
			x.operation = operation
			switch {
			case uploads && x.r.ContentLength != 0:
				handle(x)
			case !x.enterGate(0):
			case x.keyHasEnded():
				x.refuseCredential(keyEnded)
			default:
				handle(x)
			}
		}
	}
}

// enterGate waits for the request's turn, unless it has had it. After false, the request has been answered.
func (x *exchange) enterGate(bodyBytes int) bool {
	if x.operation == "" || x.ticket != nil {
		return true
	}

	ticket, err := x.server.parts.Gate.Enter(x.r.Context(), x.gateCaller(), fairshare.KindOf(x.operation, bodyBytes))
	if err != nil {
		x.failServer("the request was cancelled while it waited for its turn; retry it", overloaded)
		x.status = statusClientGone
		return false
	}

	x.ticket = ticket
	x.r = x.r.WithContext(fairshare.With(x.r.Context(), ticket))
	if x.pattern == ephemeralPop {
		ticket.Leave()
	}
	return true
}

// leaveGate ends the request's share as its response begins.
func (x *exchange) leaveGate(status int) {
	if status >= http.StatusBadRequest {
		x.ticket.Leave()
		return
	}
	x.ticket.Done()
}
