package api

import (
	"cmp"
	"errors"
	"net/http"
	"slices"

	"github.com/google/uuid"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature"
	"waggle/feature/kv"
	"waggle/feature/timer"
)

const maxRiderOperations = 64

// riders are the key-value and timer operations of a transaction. Either may be nil.
type riders struct {
	kv     *kv.Request
	timers *timer.Request
	// first is the index of their first result.
	first int
}

// readRiders validates and admits the riders, and adds them to the transaction.
func (s *pushHandlers) readRiders(x *web.Exchange, body object, t *broker.Transaction) (r riders, err error) {
	ctx := x.Context()
	r.first = len(t.Operations)
	if hasRider(body["kv"]) {
		operations, err := readKVOperations(body["kv"], maxRiderOperations)
		if err != nil {
			return r, err
		}
		if slices.ContainsFunc(operations, func(o kv.Operation) bool { return o.Kind == kv.GetPrefix }) {
			return r, kvFamily.invalidf("get_prefix_not_allowed_in_transaction", "send getPrefix to /api/v1/kv")
		}
		if r.kv, err = s.kv.Prepare(ctx, x.Tenant, operations); err != nil {
			return r, err
		}
		t.Riders = append(t.Riders, r.kv)
	}
	if hasRider(body["timers"]) {
		operations, err := readTimerOperations(body["timers"], maxRiderOperations, x.StrictQueen())
		if err != nil {
			return r, err
		}
		if err := authorizeTimers(x, operations); err != nil {
			return r, err
		}
		if r.timers, err = s.timers.Prepare(ctx, x.Tenant, x.ProducerSub, operations); err != nil {
			return r, err
		}
		t.Riders = append(t.Riders, r.timers)
	}
	return r, nil
}

func hasRider(raw []byte) bool { return !isAbsent(raw) && !emptyArray(string(raw)) }

// write reports whether the riders can change anything.
func (r riders) write() bool { return r.timers != nil || r.kv != nil && r.kv.Writes() }

// refusal returns the error with which a rider rolled the transaction back, or nil.
func (r riders) refusal() error {
	if r.kv != nil && r.kv.Refusal != nil {
		return r.kv.Refusal
	}
	if r.timers != nil {
		return r.timers.Refusal
	}
	return nil
}

// rolledBack reports whether err is the rollback that a rider asked for. After a refusal the database can still fail,
// as when the synchronous standbys do not confirm what the rider saw.
func (r riders) rolledBack(err error) bool {
	rollback, ok := errors.AsType[*broker.Rollback](err)
	return ok && rollback.Reason != broker.ReasonDatabase && r.refusal() != nil
}

// failRiders responds to an error of readRiders or to a refusal.
func failRiders(x *web.Exchange, call uuid.UUID, r riders, err error) {
	var failed *kv.PreconditionError
	var refusal *feature.Error
	switch cause := broker.CauseOf(err); {
	case x.LacksGrant(err), x.FailUnreadable(cause):
	case errors.As(err, &failed):
		x.Answer(http.StatusOK, func(dst []byte) []byte {
			dst = appendRollback(dst, call, &broker.Rollback{Reason: "kv_precondition", Text: err.Error()})
			return append(appendPrecondition(dst, failed, r.first), '}')
		})
	case errors.As(err, &refusal):
		status, reason := refusal.Status, refusal.Code
		switch status {
		case http.StatusBadRequest:
			reason = reasonBadRequest
		case http.StatusServiceUnavailable: // the message routes never send it
			status = http.StatusForbidden
		}
		x.SuggestRetry(status)
		answerRollback(x, status, call, &broker.Rollback{
			Reason: reason, Text: cmp.Or(refusal.Reason, refusal.Code) + ": " + refusal.Detail,
		})
	case !fault.Retryable(cause.Reason):
		answerRollback(x, http.StatusOK, call, &broker.Rollback{
			Reason: broker.ReasonDatabase, Text: cause.Error(), Cause: cause,
		})
	default:
		x.FailBroker("transaction failed", broker.Unavailable(err))
	}
}

// appendResults continues the array of results.
func (r riders) appendResults(dst []byte) []byte {
	index := r.first
	open := func(kind string, i int) []byte {
		if index++; index > 1 {
			dst = append(dst, ',')
		}
		return appendCount(appendField(appendCount(dst, `{"index":`, int64(index-1)), `,"type":`, kind), `,"opIndex":`, int64(i))
	}
	for i := 0; r.kv != nil && i < len(r.kv.Results); i++ {
		dst = append(appendKVResult(open("kv", i), &r.kv.Operations[i], &r.kv.Results[i]), '}')
	}
	for i := 0; r.timers != nil && i < len(r.timers.Results); i++ {
		dst = append(appendTimerResult(append(open("timer", i), ','), &r.timers.Results[i]), '}')
	}
	return dst
}
