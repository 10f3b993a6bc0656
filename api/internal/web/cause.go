package web

import (
	"errors"
	"net/http"

	"go.uber.org/zap"

	"waggle/api/jsonwire"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/storage/objectread"
)

// FailServer responds with status 500, the contract's error text and the classified cause of err.
func (x *Exchange) FailServer(text string, err error) {
	if x.FailUnreadable(broker.CauseOf(err)) {
		return
	}
	x.Answer(http.StatusInternalServerError, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"error":`...), text)
		return append(AppendCause(dst, broker.CauseOf(err)), '}')
	})
}

// FailUnreadable responds with status 503 and returns true if the cause is a tiered body that cannot be read.
func (x *Exchange) FailUnreadable(cause fault.Cause) bool {
	if !objectread.IsReason(cause.Reason) {
		return false
	}
	x.AnswerFailure(UnreadableFailure(cause))
	return true
}

// UnreadableFailure takes only the cause, because the text of its error may name the store's host.
func UnreadableFailure(cause fault.Cause) Failure {
	return Failure{Status: http.StatusServiceUnavailable, Text: cause.Error(), Code: cause.Reason, Cause: cause}
}

// AppendCause adds "reason" and "detail" to an open, non-empty JSON object.
func AppendCause(dst []byte, cause fault.Cause) []byte {
	if cause.Reason != "" {
		dst = jsonwire.AppendString(append(dst, `,"reason":`...), cause.Reason)
	}
	if cause.Detail != "" {
		dst = jsonwire.AppendString(append(dst, `,"detail":`...), cause.Detail)
	}
	return dst
}

// FailureText returns the text of a 500 that names its error.
func FailureText(what string, err error) string {
	if unavailable(err) {
		return "pool"
	}
	return what + ": " + err.Error()
}

// FailBroker answers an error of the data plane in the words of the contract and logs what it was. An error that has
// words of its own for clients has been logged where it arose, as often as an operator wants to read it.
func (x *Exchange) FailBroker(text string, err error) {
	if x.LacksGrant(err) {
		return
	}
	x.FailServer(x.BrokerFailureText(text, err), err)
}

// BrokerFailureText logs the error as FailBroker describes, and returns the text for the client.
func (x *Exchange) BrokerFailureText(text string, err error) string {
	var explained interface{ ClientText() string }
	if errors.As(err, &explained) {
		return explained.ClientText()
	}
	x.env.Logger.Warn(text, zap.String("code", "WG0508"), zap.String("route", x.Pattern),
		zap.String("request_id", x.RequestID()), zap.Error(err))
	if unavailable(err) {
		return "pool"
	}
	return text
}

// unavailable says whether err means that no connection to the database could be had.
func unavailable(err error) bool {
	var reason interface{ Unavailable() bool }
	return errors.As(err, &reason) && reason.Unavailable()
}

// Failure is an error response.
type Failure struct {
	// Status is the HTTP status.
	Status int
	// Text, Code and Cause are the members of the body. Only Text is required.
	Text  string
	Code  string
	Cause fault.Cause
}

// AnswerFailure responds with the failure.
func (x *Exchange) AnswerFailure(failure Failure) {
	x.SuggestRetry(failure.Status)
	x.Answer(failure.Status, func(dst []byte) []byte {
		return append(failure.AppendFields(append(dst, '{')), '}')
	})
}

// AppendFields appends the members of the response to an open, empty JSON object.
func (f *Failure) AppendFields(dst []byte) []byte {
	dst = jsonwire.AppendString(append(dst, `"error":`...), f.Text)
	if f.Code != "" {
		dst = jsonwire.AppendString(append(dst, `,"code":`...), f.Code)
	}
	return AppendCause(dst, f.Cause)
}

// SuggestRetry sets Retry-After if the status is temporary.
func (x *Exchange) SuggestRetry(status int) {
	if status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests {
		x.W.Header().Set("Retry-After", "1")
	}
}
