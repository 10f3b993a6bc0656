package api

import (
	"errors"
	"math"
	"net/http"
	"time"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/audittrail"
)

func (s *Server) auditRoutes() []*route {
	list := s.inTurn(s.listAudit)
	methods := map[string]handler{http.MethodGet: list, http.MethodHead: list}
	return []*route{{pattern: "/api/v1/audit", scoped: true, methods: methods}}
}

// listAudit is GET /api/v1/audit. Changes to the cluster are listed with those of the default tenant, unless the
// credential is confined to that tenant.
func (s *Server) listAudit(x *exchange) {
	query, err := readAuditQuery(x.r.URL.RawQuery)
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	scope := audittrail.Scope{Tenant: x.tenant, Cluster: !x.tenantFromToken && x.tenant == broker.DefaultTenant}
	page, err := s.parts.Audit.List(x.r.Context(), scope, query)
	switch {
	case err == nil:
		x.marshal(page, nil)
	case errors.Is(err, audittrail.ErrBadPosition):
		x.fail(http.StatusBadRequest, err.Error(), "")
	default:
		x.failBroker("could not read the audit trail", broker.Unavailable(err))
	}
}

func readAuditQuery(raw string) (client.AuditQuery, error) {
	parameters := typed{query: parseQuery(raw)}
	maxAge := parameters.number("maxAgeSeconds", 0)
	query := client.AuditQuery{
		Queue:   parameters.text("queue"),
		Subject: parameters.text("subject"),
		Action:  parameters.text("action"),
		After:   parameters.text("after"),
		MaxAge:  time.Duration(min(maxAge, math.MaxInt32)) * time.Second,
		Limit:   int(parameters.number("limit", defaultPage)),
	}
	if maxAge < 0 {
		return query, errors.New("maxAgeSeconds must not be negative")
	}

	if since := parameters.text("since"); since != "" && query.Since.UnmarshalText([]byte(since)) != nil {
		return query, errors.New("since must be an RFC 3339 time, such as 2031-04-05T06:07:08Z")
	}
	return query, parameters.err
}
