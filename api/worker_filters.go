package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/workerfilter"
	"waggle/internal/domain/grant"
)

// maxAnnouncementBytes leaves room for a filter in which every character is escaped.
const maxAnnouncementBytes = 64 << 10

func (s *Server) workerFilterRoutes() []*route {
	methods := map[string]handler{
		http.MethodGet: s.listWorkerFilters, http.MethodHead: s.listWorkerFilters, http.MethodPost: s.announceFilter,
	}
	return []*route{{pattern: "/api/v1/resources/worker-filters", scoped: true, methods: methods}}
}

// listWorkerFilters is GET /api/v1/resources/worker-filters.
func (s *Server) listWorkerFilters(x *exchange) {
	queue, group, ok := x.groupInQuery()
	if !ok || !x.may(grant.ToInspectGroup(queue, group)) {
		return
	}
	x.writeWorkerFilters(s.parts.WorkerFilters.List(x.r.Context(), x.tenant, queue, group))
}

// announceFilter is POST /api/v1/resources/worker-filters.
func (s *Server) announceFilter(x *exchange) {
	queue, group, ok := x.groupInQuery()
	if !ok || !x.may(grant.ToConsume(queue, group)) {
		return
	}
	own, ok := parseBody(x, readAnnouncement)
	if !ok {
		return
	}
	if own.Join != nil {
		s.joinGroup(x, workerfilter.Joiner{
			Tenant: x.tenant, Queue: queue, Group: group, Filter: own.GroupFilter, JoinOptions: *own.Join,
		})
		return
	}

	name := x.consumer().Name
	x.writeWorkerFilters(s.parts.WorkerFilters.Announce(x.r.Context(), x.tenant, queue, group, name, own.GroupFilter))
}

func (s *Server) joinGroup(x *exchange, joiner workerfilter.Joiner) {
	stored, err := s.parts.WorkerFilters.Join(x.r.Context(), joiner)
	switch {
	case err == nil:
		x.marshal(client.WorkerFilters{Stored: stored, Workers: []client.WorkerFilter{}, Joined: true}, nil)
	case errors.Is(err, workerfilter.ErrInvalid):
		x.fail(http.StatusBadRequest, err.Error(), "")
	default:
		s.failConfigureGroup(x, err)
	}
}

// configureFiltered is ConfigureGroup, and tells the registry who has set a filter.
func (s *Server) configureFiltered(ctx context.Context, groups groupConfigurer, request broker.ConfigureGroupRequest,
) (broker.GroupSettings, error) {
	registry := s.parts.WorkerFilters
	if registry == nil || request.Topics == nil && request.Filter == nil {
		return groups.ConfigureGroup(ctx, request)
	}

	group := cmp.Or(request.Group, broker.QueueMode)
	if isFromWorker(request) {
		err := registry.CheckUnjoined(ctx, workerfilter.Joiner{
			Tenant: request.Tenant, Queue: request.Queue, Group: group,
			Filter: client.GroupFilter{Topics: *request.Topics, Filter: *request.Filter},
		})
		if err != nil {
			return broker.GroupSettings{}, err
		}
		return groups.ConfigureGroup(ctx, request)
	}

	settings, err := groups.ConfigureGroup(ctx, request)
	if err != nil {
		return settings, err
	}
	return settings, registry.Disown(ctx, request.Tenant, request.Queue, group)
}

// isFromWorker reports whether a request names exactly what workers store: a start mode, topics and a filter.
func isFromWorker(request broker.ConfigureGroupRequest) bool {
	declared := broker.ConfigureGroupRequest{
		Tenant: request.Tenant, Queue: request.Queue, Group: request.Group,
		SubscriptionMode: request.SubscriptionMode, Topics: request.Topics, Filter: request.Filter,
	}
	return request == declared && request.SubscriptionMode != "" && request.Topics != nil && request.Filter != nil
}

type announcement struct {
	client.GroupFilter
	Join *client.JoinOptions `json:"join"`
}

func readAnnouncement(data []byte) (own announcement, err error) {
	if len(data) > maxAnnouncementBytes || json.Unmarshal(data, &own) != nil {
		return own, errors.New(`the body must be an object of up to 64 KiB, such as {"topics":["a.*"],"filter":""}`)
	}
	if own.Join == nil {
		return own, nil
	}

	if !slices.Contains([]string{"", "all", "new"}, own.Join.Mode) {
		return own, errors.New("join.subscriptionMode must be all or new")
	}
	if mode := broker.Delivery(own.Join.Delivery); mode != "" && !isDeliveryMode(mode) {
		return own, errDeliveryMode
	}
	return own, nil
}

// groupInQuery returns the parameters queue and group. After false, the request is answered.
func (x *exchange) groupInQuery() (queue, group string, ok bool) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	queue = parameters.text("queue")
	group = cmp.Or(groupName(parameters.text("group")), broker.QueueMode)

	err := errors.Join(parameters.err, checkName("queue", queue), checkGroup(group))
	if queue == "" {
		err = errors.New("queue is required")
	}
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
	}
	return queue, group, err == nil
}

func (x *exchange) writeWorkerFilters(filters client.WorkerFilters, err error) {
	switch {
	case err == nil:
		x.marshal(filters, nil)
	case errors.Is(err, workerfilter.ErrInvalid):
		x.fail(http.StatusBadRequest, err.Error(), "")
	case errors.Is(err, workerfilter.ErrNoGroup):
		x.fail(http.StatusNotFound, err.Error(), "group_not_found")
	default:
		x.failBroker("check worker filters failed", err)
	}
}
