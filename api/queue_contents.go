package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/feature/admin"
	"waggle/internal/domain/grant"
)

// Purger removes a queue's messages. *broker.Broker implements it.
type Purger interface {
	PurgeQueue(ctx context.Context, tenant uuid.UUID, queue string) (removed int64, err error)
}

// VersionCounter counts a queue's messages by schema version. *admin.Reader implements it.
type VersionCounter interface {
	Versions(ctx context.Context, tenant uuid.UUID, queue, cursor string) (*admin.VersionPage, error)
}

// purgeQueue is POST /api/v1/purge.
func (s *Server) purgeQueue(x *exchange) {
	queue, ok := parseBody(x, readPurge)
	if !ok || !x.may(grant.ToManage(queue)) {
		return
	}
	if s.parts.Purger == nil {
		noSuchRoute(x)
		return
	}
	removed, err := s.parts.Purger.PurgeQueue(x.r.Context(), x.tenant, queue)
	if removed > 0 {
		s.logger.Info("queue purged", zap.Stringer("tenant", x.tenant), zap.String("queue", queue), zap.Int64("messages", removed))
	}
	switch {
	case errors.Is(err, broker.ErrNotFound):
		x.fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	case err != nil:
		x.failBroker("purge failed", err)
	default:
		x.json(http.StatusOK, append(appendCount(nil, `{"purged":`, removed), '}'))
	}
}

// readPurge refuses other fields: ignoring an intended filter would remove too much.
func readPurge(data []byte) (string, error) {
	if err := checkJSON(data); err != nil {
		return "", badBody(err)
	}
	fields, _ := objectOf(data)
	queue, err := fields.text("queue", true)
	if err != nil {
		return "", err
	}
	if len(fields) > 1 {
		return "", errors.New("queue is the only accepted field: a purge removes all messages of a queue")
	}
	return *queue, checkName("queue", *queue)
}

// showVersions is GET /api/v1/status/versions.
func (s *Server) showVersions(x *exchange) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	queue, cursor := parameters.optional("queue"), parameters.text("cursor")
	err := errors.Join(parameters.err, checkOptional("queue", queue))
	if err == nil && queue == nil {
		err = errors.New("queue is required")
	}
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	if s.parts.Versions == nil {
		noSuchRoute(x)
		return
	}
	page, err := s.parts.Versions.Versions(x.r.Context(), x.tenant, *queue, cursor)
	switch {
	case errors.Is(err, admin.ErrBadCursor):
		x.fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		x.failBroker("version count failed", err)
	case page == nil:
		x.fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	default:
		x.marshal(page, nil)
	}
}
