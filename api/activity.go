package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"waggle/api/internal/web"
	"waggle/feature/admin"
)

func (s *statisticsHandlers) activityRoutes() []*web.Route {
	read := func(h web.Handler) map[string]web.Handler {
		return map[string]web.Handler{http.MethodGet: s.turns.Limit(h), http.MethodHead: s.turns.Limit(h)}
	}
	return []*web.Route{
		{Pattern: "/api/v1/analytics/activity", Scoped: true, Methods: read(s.showActivity)},
		{Pattern: "/api/v1/status/pending", Scoped: true, Methods: read(s.showPending)},
		{
			Pattern: "/api/v1/resources/totals", Scoped: true, Methods: read(func(x *web.Exchange) {
				x.Marshal(s.reader.Totals(x.Context(), x.Tenant))
			}),
		},
	}
}

// showActivity is GET /api/v1/analytics/activity.
func (s *statisticsHandlers) showActivity(x *web.Exchange) {
	readStatistics(x, lastHour, func(w admin.Window, f admin.SeriesFilter, q query) {
		var queues []string
		err := json.Unmarshal([]byte(cmp.Or(q.loose("queues"), "null")), &queues)
		if err != nil || len(queues) > 100 || slices.ContainsFunc(queues, func(name string) bool { return checkName("queue", name) != nil }) {
			x.Fail(http.StatusBadRequest, "queues must be a JSON array of up to 100 queue names", "")
			return
		}
		x.Marshal(s.reader.Activity(x.Context(), w, f, queues))
	})
}
