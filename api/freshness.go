package api

import (
	"net/http"

	"waggle/feature/freshness"
)

func (s *Server) freshnessRoutes() []*route {
	methods := map[string]handler{http.MethodGet: s.showFreshness, http.MethodHead: s.showFreshness}
	return []*route{{pattern: freshness.Path, scoped: true, methods: methods}}
}

// showFreshness is GET /api/v1/status/freshness.
func (s *Server) showFreshness(x *exchange) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	collect := parameters.flag("collect")
	if parameters.err != nil {
		x.fail(http.StatusBadRequest, parameters.err.Error(), "")
		return
	}

	report, err := s.parts.Freshness.Report(x.r.Context())
	if err == nil && collect {
		x.ticket.Leave() // two brokers must not hold shares while they wait for each other's
		report.Collected = s.parts.Freshness.Collect(x.r.Context(), x.r.Header)
	}
	x.marshal(report, err)
}
