package api

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"go.uber.org/zap"

	"waggle/api/internal/web"
	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
)

// retryMessage is POST /api/v1/messages/:partitionId/:transactionId/retry: the newest dead letter of the message becomes a
// message again. Only scope and restart of the body are read; earlier releases accept any body.
func (s *deadLetterHandlers) retryMessage(x *web.Exchange) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	request, err := readMessageReplay(b.Data)
	b.Release()
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	id, transaction := messageNames(x)
	request.PartitionID, request.TransactionID = id, transaction
	s.replay(x, request, func(dst []byte) []byte {
		dst = appendField(dst, `{"success":false,"partitionId":`, id)
		dst = appendField(dst, `,"transactionId":`, transaction)
		return append(dst, `,"error":"Message not found","message":"No dead letter of this message exists"}`...)
	})
}

func readMessageReplay(data []byte) (request broker.ReplayRequest, err error) {
	fields, _ := bodyObject(data)
	if request.Scope, err = readScope(fields, ""); err != nil {
		return request, err
	}
	if request.Restart, err = fields.flag("restart", false); err != nil {
		return request, err
	}
	return request, messageReplayFields.check(fields)
}

// replayDeadLetter is POST /api/v1/dlq/:id/replay; its body may name a scope, or another queue and partition.
func (s *deadLetterHandlers) replayDeadLetter(x *web.Exchange) { s.replayByID(x, "") }

// replayForGroup is POST /api/v1/dlq/:id/replay/group. Brokers up to 0.3.0 ignore the field scope and would replay to
// every group, but they refuse this route.
func (s *deadLetterHandlers) replayForGroup(x *web.Exchange) { s.replayByID(x, broker.ScopeGroup) }

// replayByID takes an empty scope if the body chooses it.
func (s *deadLetterHandlers) replayByID(x *web.Exchange, scope broker.ReplayScope) {
	b := x.ReadBody()
	if b == nil {
		return
	}
	request, err := readReplay(b.Data, scope)
	b.Release()
	if err != nil {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}
	request.ID = x.Names[0]
	s.replay(x, request, func(dst []byte) []byte {
		dst = appendField(dst, `{"success":false,"result":"gone","dlqId":`, request.ID)
		return append(dst, `,"error":"Message not found","message":"There is no such dead letter, or it has been replayed or deleted"}`...)
	})
}

// readReplay takes an empty body for an empty object.
func readReplay(data []byte, scope broker.ReplayScope) (request broker.ReplayRequest, err error) {
	request.Scope = scope
	if len(data) == 0 {
		return request, nil
	}
	fields, err := bodyObject(data)
	if err != nil {
		return request, err
	}
	if err := replayFields.check(fields); err != nil {
		return request, err
	}
	for name, to := range map[string]**string{"queue": &request.Queue, "partition": &request.Partition} {
		if *to, err = fields.text(name, false); err != nil {
			return request, err
		}
		if text := *to; text != nil {
			if blank(*text) {
				return request, fmt.Errorf("%s must not be blank", name)
			}
			if err := checkName(name, *text); err != nil {
				return request, err
			}
		}
	}

	if request.Restart, err = fields.flag("restart", false); err != nil {
		return request, err
	}

	request.Scope, err = readScope(fields, scope)
	switch {
	case err != nil:
		return request, err
	case scope != "" && request.Scope != scope:
		return request, fmt.Errorf("scope must be %s on this route", scope)
	case request.Scope == broker.ScopeGroup && (request.Queue != nil || request.Partition != nil):
		return request, errors.New("queue and partition cannot be combined with the scope group: remove them")
	}
	return request, nil
}

func readScope(fields object, otherwise broker.ReplayScope) (broker.ReplayScope, error) {
	text, err := fields.text("scope", false)
	if text == nil {
		return otherwise, err
	}

	scope := broker.ReplayScope(keyword(*text))
	if scope != broker.ScopeGroup && scope != broker.ScopeQueue {
		return "", errors.New("scope must be group or queue")
	}
	return scope, nil
}

func (s *deadLetterHandlers) replay(x *web.Exchange, request broker.ReplayRequest, gone func([]byte) []byte) {
	request.Tenant = x.Tenant
	isQueenReplay := request.Scope == "" && x.StrictQueen()
	if isQueenReplay {
		request.Scope = broker.ScopeQueue
	}

	r, err := s.broker.Replay(x.Context(), request)
	var rollback *broker.Rollback
	switch {
	case errors.Is(err, broker.ErrNoDeadLetter):
		x.Answer(http.StatusNotFound, gone)
	case errors.As(err, &rollback):
		// Both halves are one transaction: nothing is half done.
		x.Logger().Warn("replay failed", zap.String("code", "WG0511"), zap.String("request_id", x.RequestID()),
			zap.Error(err))
		status, code := http.StatusInternalServerError, ""
		if refusesReplay(rollback) {
			status, code = http.StatusConflict, rollback.Cause.Reason
		}
		x.Answer(status, func(dst []byte) []byte {
			dst = append(dst, `{"success":false,"error":`...)
			dst = web.AppendCause(jsonwire.AppendString(dst, rollback.Text), rollback.Cause)
			dst = appendNonEmpty(dst, `,"code":`, code)
			return append(dst, `,"dlqRowRemoved":false}`...)
		})
	case errors.As(err, new(*broker.InvalidOptionError)):
		x.Fail(http.StatusBadRequest, err.Error(), "")
	case err != nil:
		s.failReplay(x, err)
	default:
		if isQueenReplay {
			r.Scope = "" // Queen's response has none
		}
		x.Answer(http.StatusOK, func(dst []byte) []byte { return appendReplayed(dst, &r, &request) })
	}
}

// refusesReplay reports whether the queue cannot take the message until an operator acts, so that no retry helps.
func refusesReplay(rollback *broker.Rollback) bool {
	return rollback.Cause.Reason == fault.QueueFull || rollback.Cause.Reason == fault.MigrationRequired
}

func (s *deadLetterHandlers) failReplay(x *web.Exchange, err error) {
	var rollback *broker.Rollback
	switch {
	case errors.As(err, &rollback) && refusesReplay(rollback):
		cause := rollback.Cause
		x.AnswerFailure(web.Failure{Status: http.StatusConflict, Text: rollback.Text, Code: cause.Reason, Cause: cause})
	case errors.As(err, new(*broker.InvalidOptionError)):
		failConfigure(x, err)
	case errors.Is(err, broker.ErrReplayRefused):
		x.Fail(http.StatusConflict, err.Error(), "replay_refused")
	case broker.CauseOf(err).Reason == fault.MigrationRequired:
		failPop(x, err)
	default:
		x.FailBroker("replay failed", err)
	}
}

// appendReplayed names the scope that was applied, and echoes restart.
func appendReplayed(dst []byte, r *broker.Replayed, request *broker.ReplayRequest) []byte {
	result := "moved"
	if r.Duplicate {
		result = "duplicate"
	}
	dst = append(dst, `{"success":true,"result":"`+result+`","queue":`...)
	dst = jsonwire.AppendString(dst, r.Queue)
	dst = appendField(dst, `,"partition":`, r.Partition)
	dst = appendField(dst, `,"consumerGroup":`, r.Group)
	dst = appendCount(dst, `,"dlqId":"`, r.ID)
	dst = appendField(dst, `","originalTransactionId":`, r.TransactionID)
	dst = appendID(dst, `,"replayedAs":{"index":0,"message_id":`, r.As.MessageID)
	dst = appendField(dst, `,"transaction_id":`, r.As.TransactionID)
	dst = appendField(dst, `,"queueName":`, r.Queue)
	dst = appendField(dst, `,"status":`, string(r.As.Status))
	dst = append(dst, `,"offset":`...)
	if r.Offset < 0 {
		dst = append(dst, `null`...)
	} else {
		dst = strconv.AppendInt(dst, r.Offset, 10)
	}
	dst = append(dst, `},"dlqRowRemoved":true`...)
	if request.Restart {
		dst = append(dst, `,"restart":true`...)
	}
	return append(appendNonEmpty(dst, `,"scope":`, string(r.Scope)), '}')
}
