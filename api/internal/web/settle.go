package web

import (
	"context"
	"net/http"
	"slices"
	"strings"
)

// Settler makes responses wait for the database's synchronous standbys. *pg.DB implements it.
type Settler interface {
	// SettleAfter returns a context for a request's statements, and a function that waits until the standbys have
	// what those statements saw. The statements fail instead of running on both sides of a restore or a failover.
	SettleAfter(ctx context.Context) (context.Context, func() error)
}

// selfSettling has the prefixes of the tenant routes that SettleChanges leaves alone, which saves them a round trip.
var selfSettling = []string{
	// These take every "already done" from a transaction or a settled read.
	"/api/v1/push", "/api/v1/ack", "/api/v1/transaction", "/api/v1/lease/", "/streams/v1/cycle", "/api/v1/kv",
	"/api/v1/timers", "/api/v1/traces", "/api/v1/ephemeral/", "/api/v1/outcome",
	// These only read, although their method is POST.
	"/api/v1/fetch", "/api/v1/partitions/changed", "/streams/v1/state/get", "/api/v1/resources/kv/",
	// These do not use the database.
	"/api/v1/pop/waits/", "/api/v1/brokers",
	// Workers repeat this every few seconds, so a failover loses nothing.
	"/api/v1/resources/worker-filters",
}

// SettleChanges makes a tenant's requests for a change wait for the standbys before they are answered. Their handlers
// may find from a plain read that nothing is left to do. Reads get the context too, because they pass row IDs from one
// statement to the next.
func SettleChanges(r *Route, settler Settler) {
	covers := func(prefix string) bool { return strings.HasPrefix(r.Pattern, prefix) }
	if !r.Scoped || slices.ContainsFunc(selfSettling, covers) {
		return
	}

	for method, handle := range r.Methods {
		changes := method != http.MethodGet && method != http.MethodHead
		if !changes && strings.HasPrefix(r.Pattern, "/api/v1/pop") {
			continue // the broker sees to it
		}
		r.Methods[method] = func(x *Exchange) {
			ctx, settle := settler.SettleAfter(x.Context())
			x.R = x.R.WithContext(ctx)
			if changes {
				x.settle = settle
			}
			handle(x)
		}
	}
}

// settled reports whether a response with the status may be sent. If not, it has responded with the failure.
func (x *Exchange) settled(status int) bool {
	mayMeanDone := status < http.StatusMultipleChoices || status == http.StatusNotFound || status == http.StatusConflict
	if x.settle == nil || !mayMeanDone {
		return true
	}

	if err := x.settle(); err != nil {
		x.FailServer("the database did not confirm that the result is durable; retry the request", err)
		return false
	}
	return true
}
