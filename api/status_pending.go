package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/feature/admin"
)

// showPending is GET /api/v1/status/pending.
func (s *statisticsHandlers) showPending(x *web.Exchange) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	queue := parameters.text("queue")
	if err := errors.Join(parameters.err, checkName("queue", queue)); err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	type response struct {
		Queues map[string]admin.QueuePending `json:"queues"`
	}
	queues, err := s.reader.Pending(x.Context(), x.Tenant, queue)
	x.Marshal(response{queues}, err)
}
