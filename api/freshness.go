package api

import (
	"net/http"

	"waggle/api/internal/web"
	"waggle/feature/freshness"
)

// freshnessHandlers reports the ages of sampled figures.
type freshnessHandlers struct {
	freshness *freshness.Service
}

func (s *freshnessHandlers) freshnessRoutes() []*web.Route {
	methods := map[string]web.Handler{http.MethodGet: s.showFreshness, http.MethodHead: s.showFreshness}
	return []*web.Route{{Pattern: freshness.Path, Scoped: true, Methods: methods}}
}

// showFreshness is GET /api/v1/status/freshness.
func (s *freshnessHandlers) showFreshness(x *web.Exchange) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	collect := parameters.flag("collect")
	if parameters.err != nil {
		x.Fail(http.StatusBadRequest, parameters.err.Error(), "")
		return
	}

	report, err := s.freshness.Report(x.Context())
	if err == nil && collect {
		x.EndShare() // two brokers must not hold shares while they wait for each other's
		report.Collected = s.freshness.Collect(x.Context(), x.R.Header)
	}
	x.Marshal(report, err)
}
