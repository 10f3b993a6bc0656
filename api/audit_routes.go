package api

import (
	"errors"
	"net/http"
	"slices"

	"waggle/api/internal/web"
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
	"/api/v1/tasks/steps/batch", "/api/v1/tasks/waits", "/api/v1/tasks/undo", "/api/v1/tasks/find", "/api/v1/outcome",
	"/api/v1/tasks/limits/hold",
}

// auditChanges puts the caller into the context of requests that may make an administrative change.
func auditChanges(r *web.Route, trail audit.Trail) {
	if slices.Contains(messagePaths, r.Pattern) {
		return
	}

	for method, handle := range r.Methods {
		if method == http.MethodGet || method == http.MethodHead {
			continue
		}
		r.Methods[method] = func(x *web.Exchange) {
			x.R = x.R.WithContext(audit.WithActor(x.Context(), trail, actorOf(x)))
			handle(x)
		}
	}
}

func actorOf(x *web.Exchange) audit.Actor {
	if x.Embedded {
		return audit.Actor{Via: audit.Embedded}
	}

	actor := audit.Sender(x.R, audit.HTTP)
	actor.Subject = x.ProducerSub
	return actor
}

// recordChange reports a change that is made outside the database's transactions. A forwarded request is marked but
// still recorded, because any client can send that header.
func recordChange(x *web.Exchange, change audit.Change) {
	if callerOf(x).Forwarded {
		if change.Details == nil {
			change.Details = audit.Values{}
		}
		change.Details["forwarded"] = true
	}

	change.Tenant = x.Tenant
	audit.Record(x.Context(), change)
}

// recordOutbox reports a change to the rows of an outbox. Their database may be the application's, which cannot be
// asked what became of a failed statement.
func recordOutbox(x *web.Exchange, action string, rows int64, details audit.Values, err error) {
	_, refused := errors.AsType[*feature.Error](err)
	inDoubt := err != nil && !refused

	details["rows"] = rows
	change := audit.Change{Cluster: true, Action: action, Target: x.Names[0], Details: details}
	switch {
	case inDoubt:
		change.Outcome = audit.Unknown
	case rows == 0:
		return
	case err != nil:
		change.Outcome = audit.Partial
	}
	recordChange(x, change)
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
	recordChange(e.Exchange, change)
}
