package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/internal/domain/grant"
)

// unmarkQueue is POST /api/v1/unmark.
func (s *queueHandlers) unmarkQueue(x *web.Exchange) {
	queue, ok := parseBody(x, readUnmark)
	if !ok || !x.May(grant.ToManage(queue)) {
		return
	}

	removed, err := s.broker.UnmarkTopic(x.Context(), x.Tenant, queue)
	switch {
	case errors.Is(err, broker.ErrUnknownTopic):
		x.Fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	case errors.Is(err, broker.ErrTopicInUse):
		x.Fail(http.StatusConflict, err.Error(), "topic_in_use")
	case err != nil:
		x.FailBroker("Kafka mark not removed", err)
	default:
		x.Marshal(map[string]bool{"unmarked": removed}, nil)
	}
}

func readUnmark(data []byte) (string, error) {
	if err := jsonwire.Check(data); err != nil {
		return "", badBody(err)
	}
	fields, _ := objectOf(data)
	queue, err := fields.text("queue", true)
	if err != nil {
		return "", err
	}
	return *queue, checkName("queue", *queue)
}
