package api

import (
	"net/http"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
)

// deleteDeadLetters is DELETE /api/v1/dlq.
func (s *deadLetterHandlers) deleteDeadLetters(x *web.Exchange) {
	s.serveLetterDeletion(x, func(queue string, group *string) (int64, error) {
		return s.broker.DeleteDeadLetters(x.Context(), x.Tenant, queue, group)
	})
}

// deleteDeadLettersBefore is DELETE /api/v1/resources/dead-letters. Brokers up to 0.7.0 would ignore a new parameter of
// the other route and delete everything, but they refuse this one.
func (s *deadLetterHandlers) deleteDeadLettersBefore(x *web.Exchange) {
	parameters := typed{query: parseQuery(x.R.URL.RawQuery)}
	to := parameters.instant("to")
	if parameters.err != nil || to.Unix() < 0 {
		const problem = "to must be an RFC 3339 time from 1970 on, such as 2031-04-05T06:07:08Z"
		x.Fail(http.StatusBadRequest, problem, "")
		return
	}

	s.serveLetterDeletion(x, func(queue string, group *string) (int64, error) {
		return s.broker.DeleteDeadLettersBefore(x.Context(), x.Tenant, queue, group, to)
	})
}

func (s *deadLetterHandlers) serveLetterDeletion(
	x *web.Exchange, remove func(queue string, group *string) (int64, error),
) {
	q := parseQuery(x.R.URL.RawQuery)
	queue := q.loose("queue")
	if queue == "" {
		x.Fail(http.StatusBadRequest, "queue is required", "")
		return
	}
	if err := checkName("queue", queue); err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	var group *string
	if name := q.loose("consumerGroup"); name != "" {
		if err := checkGroup(name); err != nil {
			x.Fail(http.StatusBadRequest, err.Error(), "")
			return
		}
		group = &name
	}
	letters, err := remove(queue, group)
	if err != nil {
		x.FailBroker("delete dead letters failed", err)
		return
	}
	x.Logger().Info("dead letters deleted", zap.Stringer("tenant", x.Tenant), zap.String("queue", queue),
		zap.Stringp("group", group), zap.Int64("letters", letters))
	x.Answer(http.StatusOK, func(dst []byte) []byte {
		dst = appendCount(dst, `{"success":true,"deleted":`, letters)
		dst = appendField(dst, `,"queue":`, queue)
		dst = append(dst, `,"consumerGroup":`...)
		if group == nil {
			return append(dst, "null}"...)
		}
		return append(jsonwire.AppendString(dst, *group), '}')
	})
}
