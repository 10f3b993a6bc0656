package api

import (
	"net/http"

	"waggle/api/internal/web"
)

// showQueueSize is GET /api/v1/status/size.
func (s *queueHandlers) showQueueSize(x *web.Exchange) {
	name := parseQuery(x.R.URL.RawQuery).loose("queue")
	if name == "" {
		x.Fail(http.StatusBadRequest, "queue is required", "")
		return
	}
	if err := checkName("queue", name); err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	report, err := s.reader.QueueSize(x.Context(), x.Tenant, name)
	if report == nil && err == nil {
		x.Fail(http.StatusNotFound, "Queue not found", "queue_not_found")
		return
	}
	x.Marshal(report, err)
}
