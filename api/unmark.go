package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/internal/domain/grant"
)

// topicUnmarker is the optional part of a Broker that removes a queue's Kafka mark.
type topicUnmarker interface {
	UnmarkTopic(ctx context.Context, tenant uuid.UUID, queue string) (removed bool, err error)
}

var _ topicUnmarker = (*broker.Broker)(nil)

// unmarkQueue is POST /api/v1/unmark.
func (s *Server) unmarkQueue(x *exchange) {
	queue, ok := parseBody(x, readUnmark)
	if !ok || !x.may(grant.ToManage(queue)) {
		return
	}
	unmarker, ok := s.parts.Broker.(topicUnmarker)
	if !ok {
		noSuchRoute(x)
		return
	}

	removed, err := unmarker.UnmarkTopic(x.r.Context(), x.tenant, queue)
	switch {
	case errors.Is(err, broker.ErrUnknownTopic):
		x.fail(http.StatusNotFound, "Queue not found", "queue_not_found")
	case errors.Is(err, broker.ErrTopicInUse):
		x.fail(http.StatusConflict, err.Error(), "topic_in_use")
	case err != nil:
		x.failBroker("Kafka mark not removed", err)
	default:
		x.marshal(map[string]bool{"unmarked": removed}, nil)
	}
}

func readUnmark(data []byte) (string, error) {
	if err := checkJSON(data); err != nil {
		return "", badBody(err)
	}
	fields, _ := objectOf(data)
	queue, err := fields.text("queue", true)
	if err != nil {
		return "", err
	}
	return *queue, checkName("queue", *queue)
}
