package api

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/admin"
)

// markReader is the optional part of Reads that says which queues stand out. Without it, its routes return 404.
type markReader interface {
	Paused(ctx context.Context, tenant uuid.UUID) (admin.Paused, error)
	DeadLetterCounts(ctx context.Context, tenant uuid.UUID) (admin.DeadLetterCounts, error)
}

var _ markReader = (*admin.Reader)(nil)

// showPaused is GET /api/v1/status/paused.
func (s *Server) showPaused(x *exchange) {
	reader, ok := s.parts.Reads.(markReader)
	if !ok {
		noSuchRoute(x)
		return
	}
	x.marshal(reader.Paused(x.r.Context(), x.tenant))
}

// showDeadLetterCounts is GET /api/v1/status/dead-letters.
func (s *Server) showDeadLetterCounts(x *exchange) {
	reader, ok := s.parts.Reads.(markReader)
	if !ok {
		noSuchRoute(x)
		return
	}
	x.marshal(reader.DeadLetterCounts(x.r.Context(), x.tenant))
}
