package api

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/client"
	"waggle/feature/workerfilter"
	"waggle/internal/domain/grant"
)

// maxAnnouncementBytes leaves room for a filter in which every character is escaped.
const maxAnnouncementBytes = 64 << 10

func (s *groupHandlers) workerFilterRoutes() []*web.Route {
	methods := map[string]web.Handler{
		http.MethodGet: s.listWorkerFilters, http.MethodHead: s.listWorkerFilters, http.MethodPost: s.announceFilter,
	}
	return []*web.Route{{Pattern: "/api/v1/resources/worker-filters", Scoped: true, Methods: methods}}
}

// listWorkerFilters is GET /api/v1/resources/worker-filters.
func (s *groupHandlers) listWorkerFilters(x *web.Exchange) {
	queue, group, ok := groupInQuery(x)
	if !ok || !x.May(grant.ToInspectGroup(queue, group)) {
		return
	}
	filters, err := s.workerFilters.List(x.Context(), x.Tenant, queue, group)
	writeWorkerFilters(x, filters, err)
}

// announceFilter is POST /api/v1/resources/worker-filters.
func (s *groupHandlers) announceFilter(x *web.Exchange) {
	queue, group, ok := groupInQuery(x)
	if !ok || !x.May(grant.ToConsume(queue, group)) {
		return
	}
	own, ok := parseBody(x, readAnnouncement)
	if !ok {
		return
	}
	if own.Join != nil {
		s.joinGroup(x, workerfilter.Joiner{
			Tenant: x.Tenant, Queue: queue, Group: group, Filter: own.GroupFilter, JoinOptions: *own.Join,
		})
		return
	}

	name := consumerOf(x).Name
	filters, err := s.workerFilters.Announce(x.Context(), x.Tenant, queue, group, name, own.GroupFilter)
	writeWorkerFilters(x, filters, err)
}

func (s *groupHandlers) joinGroup(x *web.Exchange, joiner workerfilter.Joiner) {
	stored, err := s.workerFilters.Join(x.Context(), joiner)
	switch {
	case err == nil:
		x.Marshal(client.WorkerFilters{Stored: stored, Workers: []client.WorkerFilter{}, Joined: true}, nil)
	case errors.Is(err, workerfilter.ErrInvalid):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	default:
		failConfigureGroup(x, err)
	}
}

// configureFiltered is ConfigureGroup, and tells the registry who has set a filter.
func (s *groupHandlers) configureFiltered(ctx context.Context, request broker.ConfigureGroupRequest,
) (broker.GroupSettings, error) {
	registry := s.workerFilters
	if request.Topics == nil && request.Filter == nil {
		return s.broker.ConfigureGroup(ctx, request)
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
		return s.broker.ConfigureGroup(ctx, request)
	}

	settings, err := s.broker.ConfigureGroup(ctx, request)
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
func groupInQuery(x *web.Exchange) (queue, group string, ok bool) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	queue = parameters.text("queue")
	group = cmp.Or(groupName(parameters.text("group")), broker.QueueMode)

	err := errors.Join(parameters.err, checkName("queue", queue), checkGroup(group))
	if queue == "" {
		err = errors.New("queue is required")
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
	}
	return queue, group, err == nil
}

func writeWorkerFilters(x *web.Exchange, filters client.WorkerFilters, err error) {
	switch {
	case err == nil:
		x.Marshal(filters, nil)
	case errors.Is(err, workerfilter.ErrInvalid):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case errors.Is(err, workerfilter.ErrNoGroup):
		x.Fail(http.StatusNotFound, err.Error(), "group_not_found")
	default:
		x.FailBroker("check worker filters failed", err)
	}
}
