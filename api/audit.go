package api

import (
	"errors"
	"math"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/client"
	"waggle/feature/audittrail"
)

// auditHandlers lists the audit trail.
type auditHandlers struct {
	audit *audittrail.Service
	turns web.Turns
}

func (s *auditHandlers) auditRoutes() []*web.Route {
	list := s.turns.Limit(s.listAudit)
	methods := map[string]web.Handler{http.MethodGet: list, http.MethodHead: list}
	return []*web.Route{{Pattern: "/api/v1/audit", Scoped: true, Methods: methods}}
}

// listAudit is GET /api/v1/audit. Changes to the cluster are listed with those of the default tenant, unless the
// credential is confined to that tenant.
func (s *auditHandlers) listAudit(x *web.Exchange) {
	query, err := readAuditQuery(x.R.URL.RawQuery)
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	scope := audittrail.Scope{Tenant: x.Tenant, Cluster: !x.TenantFromToken && x.Tenant == broker.DefaultTenant}
	page, err := s.audit.List(x.Context(), scope, query)
	switch {
	case err == nil:
		x.Marshal(page, nil)
	case errors.Is(err, audittrail.ErrBadPosition):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	default:
		x.FailBroker("could not read the audit trail", broker.Unavailable(err))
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
