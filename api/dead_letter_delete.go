package api

import (
	"context"
	"net/http"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/api/jsonwire"
)

// boundedDeleter is the optional part of a Broker that spares newer dead letters. Without it, the route returns 404.
type boundedDeleter interface {
	DeleteDeadLettersBefore(
		ctx context.Context, tenant uuid.UUID, queue string, group *string, before time.Time,
	) (letters int64, err error)
}

// deleteDeadLetters is DELETE /api/v1/dlq.
func (s *Server) deleteDeadLetters(x *exchange) {
	s.serveLetterDeletion(x, func(queue string, group *string) (int64, error) {
		return s.parts.Broker.DeleteDeadLetters(x.r.Context(), x.tenant, queue, group)
	})
}

// deleteDeadLettersBefore is DELETE /api/v1/resources/dead-letters. Brokers up to 0.7.0 would ignore a new parameter of
// the other route and delete everything, but they refuse this one.
func (s *Server) deleteDeadLettersBefore(x *exchange) {
	parameters := typed{query: parseQuery(x.r.URL.RawQuery)}
	to := parameters.instant("to")
	if parameters.err != nil || to.Unix() < 0 {
		const problem = "to must be an RFC 3339 time from 1970 on, such as 2031-04-05T06:07:08Z"
		x.fail(http.StatusBadRequest, problem, "")
		return
	}
	deleter, ok := s.parts.Broker.(boundedDeleter)
	if !ok {
		noSuchRoute(x)
		return
	}

	s.serveLetterDeletion(x, func(queue string, group *string) (int64, error) {
		return deleter.DeleteDeadLettersBefore(x.r.Context(), x.tenant, queue, group, to)
	})
}

func (s *Server) serveLetterDeletion(x *exchange, remove func(queue string, group *string) (int64, error)) {
	q := parseQuery(x.r.URL.RawQuery)
	queue := q.loose("queue")
	if queue == "" {
		x.fail(http.StatusBadRequest, "queue is required", "")
		return
	}
	if err := checkName("queue", queue); err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	var group *string
	if name := q.loose("consumerGroup"); name != "" {
		if err := checkGroup(name); err != nil {
			x.fail(http.StatusBadRequest, err.Error(), "")
			return
		}
		group = &name
	}
	letters, err := remove(queue, group)
	if err != nil {
		x.failBroker("delete dead letters failed", err)
		return
	}
	s.logger.Info("dead letters deleted", zap.Stringer("tenant", x.tenant), zap.String("queue", queue),
		zap.Stringp("group", group), zap.Int64("letters", letters))
	x.answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendCount(dst, `{"success":true,"deleted":`, letters)
		dst = appendField(dst, `,"queue":`, queue)
		dst = append(dst, `,"consumerGroup":`...)
		if group == nil {
			return append(dst, "null}"...)
		}
		return append(jsonwire.AppendString(dst, *group), '}')
	})
}
