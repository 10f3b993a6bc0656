package api

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"waggle/broker"
	"waggle/feature/admin"
)

// OpenMessageReads is an optional part of Reads. *admin.Reader implements it.
type OpenMessageReads interface {
	// OpenMessages lists the open messages of a group with key or message delivery.
	OpenMessages(ctx context.Context, tenant uuid.UUID, q admin.OpenMessageQuery) (*admin.OpenMessagePage, error)
}

// OpenMessageActions is an optional part of Broker. Its methods return broker.ErrNotFound if the message is not open.
type OpenMessageActions interface {
	// RetryOpenMessage ends the message's retry delay.
	RetryOpenMessage(ctx context.Context, message broker.OpenMessageRef) error
	// DeadLetterOpenMessage dead-letters the message.
	DeadLetterOpenMessage(ctx context.Context, message broker.OpenMessageRef) error
}

// listOpenMessages is GET /api/v1/consumer-groups/:group/queues/:queue/messages.
func (s *Server) listOpenMessages(x *exchange) {
	asked, err := readOpenMessageQuery(x.names[0], x.names[1], parseQuery(x.r.URL.RawQuery))
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	reads, ok := s.parts.Reads.(OpenMessageReads)
	if !ok {
		noSuchRoute(x)
		return
	}

	page, err := reads.OpenMessages(x.r.Context(), x.tenant, asked)
	switch {
	case errors.Is(err, admin.ErrBadAfter):
		x.fail(http.StatusBadRequest, err.Error(), "")
	case errors.Is(err, admin.ErrNoGroup):
		x.fail(http.StatusNotFound, err.Error(), "group_not_found")
	case errors.Is(err, admin.ErrNoPartition):
		x.fail(http.StatusNotFound, err.Error(), "partition_not_found")
	case err != nil:
		x.failBroker("list open messages failed", err)
	default:
		x.marshal(page, nil)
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
func (s *Server) retryOpenMessage(x *exchange) {
	s.actOnOpenMessage(x, "retry", OpenMessageActions.RetryOpenMessage)
}

// deadLetterOpenMessage is POST /api/v1/consumer-groups/:group/queues/:queue/messages/dead-letter.
func (s *Server) deadLetterOpenMessage(x *exchange) {
	s.actOnOpenMessage(x, "dead-letter", OpenMessageActions.DeadLetterOpenMessage)
}

type openMessageAction func(OpenMessageActions, context.Context, broker.OpenMessageRef) error

func (s *Server) actOnOpenMessage(x *exchange, name string, act openMessageAction) {
	b := x.readBody()
	if b == nil {
		return
	}
	message, err := readOpenMessageRef(x.names[0], x.names[1], b.data)
	b.release()
	if err != nil {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	actions, ok := s.parts.Broker.(OpenMessageActions)
	if !ok {
		noSuchRoute(x)
		return
	}

	message.Tenant = x.tenant
	err = act(actions, x.r.Context(), message)
	switch {
	case errors.Is(err, broker.ErrNotFound):
		text := fmt.Sprintf("the group has no open message at offset %d of partition %q: it may have been settled; "+
			"run `waggle group messages` to list the open ones", message.Offset, message.Partition)
		x.fail(http.StatusNotFound, text, "message_not_open")
	case errors.Is(err, broker.ErrMessageLeased):
		x.fail(http.StatusConflict, broker.ErrMessageLeased.Error(), "message_leased")
	case err != nil:
		x.failBroker(name+" of an open message failed", err)
	default:
		s.logger.Info("open message changed", zap.String("action", name), zap.Stringer("tenant", x.tenant),
			zap.String("queue", message.Queue), zap.String("group", message.Group),
			zap.String("partition", message.Partition), zap.Int64("offset", message.Offset))
		x.json(http.StatusOK, []byte(`{"success":true}`))
	}
}

// readOpenMessageRef requires both fields: a default would select a message that the caller did not mean.
func readOpenMessageRef(group, queue string, data []byte) (message broker.OpenMessageRef, err error) {
	if err := checkJSON(data); err != nil {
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
