package api

import (
	"errors"
	"net/http"
	"slices"

	"waggle/feature"
	"waggle/internal/domain/audit"
)

// messagePaths are the busiest routes of the data plane, which are spared the allocations for an actor. Package
// test/audittest classifies every route.
var messagePaths = []string{
	"/api/v1/push", "/api/v1/ack", "/api/v1/ack/batch", "/api/v1/transaction", "/api/v1/lease/:leaseId/extend",
	"/api/v1/fetch", "/api/v1/kv", "/api/v1/kv/:ns/:key", "/api/v1/timers", "/api/v1/ephemeral/push",
	"/api/v1/ephemeral/ack", "/streams/v1/cycle", "/inbox/:source", "/api/v1/pop/waits/:id/end",
	"/api/v1/tasks/submit", "/api/v1/flows", "/api/v1/tasks/steps", "/api/v1/tasks/suspend",
	"/api/v1/tasks/steps/batch",
}

// auditChanges puts the caller into the context of requests that may make an administrative change.
func (s *Server) auditChanges(r *route) {
	if s.parts.Audit == nil || slices.Contains(messagePaths, r.pattern) {
		return
	}

	for method, handle := range r.methods {
		if method == http.MethodGet || method == http.MethodHead {
			continue
		}
		r.methods[method] = func(x *exchange) {
			x.r = x.r.WithContext(audit.WithActor(x.r.Context(), s.parts.Audit.Trail(), x.actor()))
			handle(x)
		}
	}
}

func (x *exchange) actor() audit.Actor {
	if x.embedded {
		return audit.Actor{Via: audit.Embedded}
	}

	actor := audit.Sender(x.r, audit.HTTP)
	actor.Subject = x.producerSub
	return actor
}

// record reports a change that is made outside the database's transactions. A forwarded request is marked but still
// recorded, because any client can send that header.
func (x *exchange) record(change audit.Change) {
	if x.caller().Forwarded {
		if change.Details == nil {
			change.Details = audit.Values{}
		}
		change.Details["forwarded"] = true
	}

	change.Tenant = x.tenant
	audit.Record(x.r.Context(), change)
}

// recordOutbox reports a change to the rows of an outbox. Their database may be the application's, which cannot be
// asked what became of a failed statement.
func (x *exchange) recordOutbox(action string, rows int64, details audit.Values, err error) {
	_, refused := errors.AsType[*feature.Error](err)
	inDoubt := err != nil && !refused

	details["rows"] = rows
	change := audit.Change{Cluster: true, Action: action, Target: x.names[0], Details: details}
	switch {
	case inDoubt:
		change.Outcome = audit.Unknown
	case rows == 0:
		return
	case err != nil:
		change.Outcome = audit.Partial
	}
	x.record(change)
}

// recordDrop reports the reset or deletion of an ephemeral queue. err is the result of asking the peers.
func (e *ephemeralRequest) recordDrop(action string, changed bool, details audit.Values, err error) {
	change := audit.Change{Action: action, Queue: e.name.Queue, Details: details}
	switch {
	case err != nil && changed:
		change.Outcome = audit.Partial
	case err != nil:
		change.Outcome = audit.Unknown
	case !changed:
		return
	}
	e.record(change)
}
