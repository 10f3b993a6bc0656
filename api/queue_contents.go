package api

import (
	"errors"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/admin"
	"waggle/internal/domain/grant"
)

// purgeQueue is POST /api/v1/purge.
func (s *queueHandlers) purgeQueue(x *web.Exchange) {
	queue, ok := parseBody(x, readPurge)
	if !ok || !x.May(grant.ToManage(queue)) {
		return
	}
	removed, err := s.broker.PurgeQueue(x.Context(), x.Tenant, queue)
	if removed > 0 {
		x.Logger().Info("queue purged", zap.Stringer("tenant", x.Tenant), zap.String("queue", queue),
			zap.Int64("messages", removed))
	}
	switch {
	case errors.Is(err, broker.ErrNotFound):
		x.Fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	case err != nil:
		x.FailBroker("purge failed", err)
	default:
		x.JSON(http.StatusOK, append(appendCount(nil, `{"purged":`, removed), '}'))
	}
}

// readPurge refuses other fields: ignoring an intended filter would remove too much.
func readPurge(data []byte) (string, error) {
	if err := jsonwire.Check(data); err != nil {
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
func (s *queueHandlers) showVersions(x *web.Exchange) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	queue, cursor := parameters.optional("queue"), parameters.text("cursor")
	err := errors.Join(parameters.err, checkOptional("queue", queue))
	if err == nil && queue == nil {
		err = errors.New("queue is required")
	}
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	page, err := s.reader.Versions(x.Context(), x.Tenant, *queue, cursor)
	switch {
	case errors.Is(err, admin.ErrBadCursor):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		x.FailBroker("version count failed", err)
	case page == nil:
		x.Fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	default:
		x.Marshal(page, nil)
	}
}
