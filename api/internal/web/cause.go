package api

import (
	"net/http"
	"strings"

	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/storage/objectread"
)

// failServer responds with status 500, the contract's error text and the classified cause of err.
func (x *exchange) failServer(text string, err error) {
	if x.failUnreadable(broker.CauseOf(err)) {
		return
	}
	x.answer(http.StatusInternalServerError, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"error":`...), text)
		return append(appendCause(dst, broker.CauseOf(err)), '}')
	})
}

// failUnreadable responds with status 503 and returns true if the cause is a tiered body that cannot be read.
func (x *exchange) failUnreadable(cause fault.Cause) bool {
	if !objectread.IsReason(cause.Reason) {
		return false
	}
	x.answerFailure(unreadableFailure(cause))
	return true
}

// unreadableFailure takes only the cause, because the text of its error may name the store's host.
func unreadableFailure(cause fault.Cause) popFailure {
	return popFailure{status: http.StatusServiceUnavailable, text: cause.Error(), code: cause.Reason, cause: cause}
}

// appendCause adds "reason" and "detail" to an open, non-empty JSON object.
func appendCause(dst []byte, cause fault.Cause) []byte {
	return appendNonEmpty(appendNonEmpty(dst, `,"reason":`, cause.Reason), `,"detail":`, cause.Detail)
}

func appendNonEmpty(dst []byte, before, value string) []byte {
	if value == "" {
		return dst
	}
	return jsonwire.AppendString(append(dst, before...), value)
}

// pushCause returns the reason and detail of a failed push item. A permanent failure has descriptive text as its reason. The 0.2.0 Go
// client and CLI retry only items without a reason, so they get none for a temporary failure. They are recognized by their headers.
func pushCause(r *http.Request, result *broker.PushResult) fault.Cause {
	legacy := strings.HasPrefix(r.UserAgent(), "Go-http-client/") && r.Header.Get("Accept") == "application/json"
	if legacy || result.Reason != "" {
		return fault.Cause{Reason: result.Reason, Detail: result.Cause.Error()}
	}
	return result.Cause
}
