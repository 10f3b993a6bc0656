package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"waggle/feature/admin"
)

// ActivityReader reads traffic over time. *admin.Reader implements it.
type ActivityReader interface {
	Activity(ctx context.Context, w admin.Window, f admin.SeriesFilter, queues []string) ([]admin.ActivityPoint, error)
	Totals(ctx context.Context, tenant uuid.UUID) (admin.Totals, error)
}

func (s *Server) activityRoutes() []*route {
	read := func(h handler) map[string]handler {
		return map[string]handler{http.MethodGet: s.inTurn(h), http.MethodHead: s.inTurn(h)}
	}
	return []*route{
		{pattern: "/api/v1/analytics/activity", scoped: true, methods: read(s.showActivity)},
		{pattern: "/api/v1/status/pending", scoped: true, methods: read(s.showPending)},
		{pattern: "/api/v1/resources/totals", scoped: true, methods: read(func(x *exchange) { x.marshal(s.parts.Activity.Totals(x.r.Context(), x.tenant)) })},
	}
}

// showActivity is GET /api/v1/analytics/activity.
func (s *Server) showActivity(x *exchange) {
	x.read(lastHour, func(w admin.Window, f admin.SeriesFilter, q query) {
		var queues []string
		err := json.Unmarshal([]byte(cmp.Or(q.loose("queues"), "null")), &queues)
		if err != nil || len(queues) > 100 || slices.ContainsFunc(queues, func(name string) bool { return checkName("queue", name) != nil }) {
			x.fail(http.StatusBadRequest, "queues must be a JSON array of up to 100 queue names", "")
			return
		}
		x.marshal(s.parts.Activity.Activity(x.r.Context(), w, f, queues))
	})
}
