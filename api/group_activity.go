package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/feature/groupstats"
)

// groupActivityHandlers reports the recent jobs and workers of a group.
type groupActivityHandlers struct {
	groupActivity groupstats.Reader
	turns         web.Turns
}

func (s *groupActivityHandlers) groupActivityRoutes() []*web.Route {
	show := s.turns.Limit(s.showGroupActivity)
	methods := map[string]web.Handler{http.MethodGet: show, http.MethodHead: show}
	return []*web.Route{{Pattern: "/api/v1/analytics/group-activity", Scoped: true, Methods: methods}}
}

// showGroupActivity is GET /api/v1/analytics/group-activity.
func (s *groupActivityHandlers) showGroupActivity(x *web.Exchange) {
	const maxMinutes = int(groupstats.MaxSpan / time.Minute)
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	queue := parameters.text("queue")
	group := cmp.Or(groupName(parameters.text("group")), broker.QueueMode)
	minutes := parameters.number("minutes", 60)

	err := errors.Join(parameters.err, checkName("queue", queue), checkGroup(group))
	if queue == "" {
		err = errors.New("queue is required")
	} else if minutes < 1 || minutes > maxMinutes {
		err = fmt.Errorf("minutes must be between 1 and %d, which is 7 days", maxMinutes)
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	span := time.Duration(minutes) * time.Minute
	report, err := s.groupActivity.GroupActivity(x.Context(), x.Tenant, queue, group, span)
	if errors.Is(err, groupstats.ErrNoGroup) {
		x.Fail(http.StatusNotFound, err.Error(), "group_not_found")
		return
	}
	x.Marshal(report, err)
}
