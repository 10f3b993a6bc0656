package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/feature/groupstats"
)

// groupActivityReader is implemented by groupstats.Reader.
type groupActivityReader interface {
	GroupActivity(ctx context.Context, tenant uuid.UUID, queue, group string, span time.Duration,
	) (groupstats.Report, error)
}

func (s *Server) groupActivityRoutes() []*route {
	show := s.inTurn(s.showGroupActivity)
	methods := map[string]handler{http.MethodGet: show, http.MethodHead: show}
	return []*route{{pattern: "/api/v1/analytics/group-activity", scoped: true, methods: methods}}
}

// showGroupActivity is GET /api/v1/analytics/group-activity.
func (s *Server) showGroupActivity(x *exchange) {
	const maxMinutes = int(groupstats.MaxSpan / time.Minute)
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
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
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	span := time.Duration(minutes) * time.Minute
	report, err := s.parts.GroupActivity.GroupActivity(x.r.Context(), x.tenant, queue, group, span)
	if errors.Is(err, groupstats.ErrNoGroup) {
		x.fail(http.StatusNotFound, err.Error(), "group_not_found")
		return
	}
	x.marshal(report, err)
}
