package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/feature/admin"
)

// pendingReader is the optional part of ActivityReader. Without it, its route returns 404.
type pendingReader interface {
	Pending(ctx context.Context, tenant uuid.UUID, queue string) (map[string]admin.QueuePending, error)
}

var _ pendingReader = (*admin.Reader)(nil)

// showPending is GET /api/v1/status/pending.
func (s *Server) showPending(x *exchange) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	queue := parameters.text("queue")
	if err := errors.Join(parameters.err, checkName("queue", queue)); err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	reader, ok := s.parts.Activity.(pendingReader)
	if !ok {
		noSuchRoute(x)
		return
	}

	type response struct {
		Queues map[string]admin.QueuePending `json:"queues"`
	}
	queues, err := reader.Pending(x.r.Context(), x.tenant, queue)
	x.marshal(response{queues}, err)
}
