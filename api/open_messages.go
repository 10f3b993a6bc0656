package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/feature/admin"
)

// listOpenMessages is GET /api/v1/consumer-groups/:group/queues/:queue/messages.
func (s *groupHandlers) listOpenMessages(x *web.Exchange) {
	asked, err := readOpenMessageQuery(x.Names[0], x.Names[1], parseQuery(x.R.URL.RawQuery))
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	page, err := s.reader.OpenMessages(x.Context(), x.Tenant, asked)
	switch {
	case errors.Is(err, admin.ErrBadAfter):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case errors.Is(err, admin.ErrNoGroup):
		x.Fail(http.StatusNotFound, err.Error(), "group_not_found")
	case errors.Is(err, admin.ErrNoPartition):
		x.Fail(http.StatusNotFound, err.Error(), "partition_not_found")
	case err != nil:
		x.FailBroker("list open messages failed", err)
	default:
		x.Marshal(page, nil)
	}
}

func readOpenMessageQuery(group, queue string, q query) (admin.OpenMessageQuery, error) {
	parameters := typed{query: q}
	asked := admin.OpenMessageQuery{
		Queue:     queue,
		Group:     groupName(group),
		Partition: parameters.optional("partition"),
		State:     admin.OpenState(parameters.text("state")),
		After:     parameters.text("after"),
		Limit:     clampPage(parameters.number("limit", defaultPage)),
	}

	switch asked.State {
	case "", admin.OpenLeased, admin.OpenRetryWait, admin.OpenBehindKey, admin.OpenReady, admin.OpenCancelled:
	default:
		return asked, errors.New("state must be leased, retry_wait, behind_key, ready or cancelled")
	}
	return asked, errors.Join(
		parameters.err, checkGroup(group), checkName("queue", queue), checkOptional("partition", asked.Partition),
	)
}

// retryOpenMessage is POST /api/v1/consumer-groups/:group/queues/:queue/messages/retry.
func (s *groupHandlers) retryOpenMessage(x *web.Exchange) {
	s.actOnOpenMessage(x, "retry", s.broker.RetryOpenMessage)
}

// deadLetterOpenMessage is POST /api/v1/consumer-groups/:group/queues/:queue/messages/dead-letter.
func (s *groupHandlers) deadLetterOpenMessage(x *web.Exchange) {
	s.actOnOpenMessage(x, "dead-letter", s.broker.DeadLetterOpenMessage)
}

type openMessageAction func(context.Context, broker.OpenMessageRef) error

func (s *groupHandlers) actOnOpenMessage(x *web.Exchange, name string, act openMessageAction) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	message, err := readOpenMessageRef(x.Names[0], x.Names[1], b.Data)
	b.Release()
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	message.Tenant = x.Tenant
	err = act(x.Context(), message)
	switch {
	case errors.Is(err, broker.ErrNotFound):
		text := fmt.Sprintf("the group has no open message at offset %d of partition %q: it may have been settled; "+
			"run `waggle group messages` to list the open ones", message.Offset, message.Partition)
		x.Fail(http.StatusNotFound, text, "message_not_open")
	case errors.Is(err, broker.ErrMessageLeased):
		x.Fail(http.StatusConflict, broker.ErrMessageLeased.Error(), "message_leased")
	case err != nil:
		x.FailBroker(name+" of an open message failed", err)
	default:
		x.Logger().Info("open message changed", zap.String("action", name), zap.Stringer("tenant", x.Tenant),
			zap.String("queue", message.Queue), zap.String("group", message.Group),
			zap.String("partition", message.Partition), zap.Int64("offset", message.Offset))
		x.JSON(http.StatusOK, []byte(`{"success":true}`))
	}
}

// readOpenMessageRef requires both fields: a default would select a message that the caller did not mean.
func readOpenMessageRef(group, queue string, data []byte) (message broker.OpenMessageRef, err error) {
	if err := jsonwire.Check(data); err != nil {
		return message, badBody(err)
	}
	fields, _ := objectOf(data)

	partition, err := fields.text("partition", true)
	if err != nil {
		return message, err
	}
	offset, err := fields.number("offset", -1, 0, math.MaxInt64)
	if err != nil {
		return message, err
	}
	if offset < 0 {
		return message, errors.New("offset is required and must be an integer")
	}

	message = broker.OpenMessageRef{Queue: queue, Group: groupName(group), Partition: *partition, Offset: offset}
	return message, errors.Join(checkGroup(group), checkName("queue", queue), checkName("partition", *partition))
}
