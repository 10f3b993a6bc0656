package api

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/http"

	"waggle/broker"
	"waggle/client"
	"waggle/fault"
	"waggle/internal/domain/grant"
	"waggle/internal/feature/workerfilter"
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
	x.writeWorkerFilters(s.parts.WorkerFilters.Announce(x.r.Context(), x.tenant, queue, group, x.consumer().Name, own))
}

func readAnnouncement(data []byte) (own client.GroupFilter, err error) {
	if len(data) > maxAnnouncementBytes || json.Unmarshal(data, &own) != nil {
		return own, errors.New(`the body must be an object of up to 64 KiB, such as {"topics":["a.*"],"filter":""}`)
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
	case broker.CauseOf(err).Reason == fault.MigrationRequired:
		x.fail(http.StatusConflict, err.Error(), fault.MigrationRequired)
	default:
		x.failBroker("check worker filters failed", err)
	}
}
