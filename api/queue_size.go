package api

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"waggle/feature/admin"
	"waggle/internal/domain/queuesize"
)

// sizeReader is the optional part of Reads that knows sizes.
type sizeReader interface {
	QueueSize(ctx context.Context, tenant uuid.UUID, name string) (*queuesize.Report, error)
}

var _ sizeReader = (*admin.Reader)(nil)

// showQueueSize is GET /api/v1/status/size.
func (s *Server) showQueueSize(x *exchange) {
	name := parseQuery(x.r.URL.RawQuery).loose("queue")
	if name == "" {
		x.fail(http.StatusBadRequest, "queue is required", "")
		return
	}
	if err := checkName("queue", name); err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	reader, ok := s.parts.Reads.(sizeReader)
	if !ok {
		noSuchRoute(x)
		return
	}

	report, err := reader.QueueSize(x.r.Context(), x.tenant, name)
	if report == nil && err == nil {
		x.fail(http.StatusNotFound, "Queue not found", "queue_not_found")
		return
	}
	x.marshal(report, err)
}
