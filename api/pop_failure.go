package api

import (
	"errors"
	"net/http"

	"waggle/broker"
	"waggle/fault"
	"waggle/internal/storage/objectread"
)

const codeDeliveryMismatch = "delivery_mismatch"

// failPop responds to a pop that the data plane refused or could not serve.
func (x *exchange) failPop(err error) {
	x.answerFailure(x.popFailure(err))
}

func (x *exchange) answerFailure(failure popFailure) {
	x.suggestRetry(failure.status)
	x.answer(failure.status, func(dst []byte) []byte {
		return append(failure.appendFields(append(dst, '{')), '}')
	})
}

// popFailure is the error response of a pop.
type popFailure struct {
	status int
	text   string
	code   string
	cause  fault.Cause
}

// popFailure gives status 409 to the errors that another broker or a retry would repeat.
func (x *exchange) popFailure(err error) popFailure {
	if errors.As(err, new(*broker.DeliveryMismatchError)) {
		return popFailure{status: http.StatusConflict, text: err.Error(), code: codeDeliveryMismatch}
	}

	cause := broker.CauseOf(err)
	if cause.Reason == fault.MigrationRequired {
		cause.Detail = "" // it repeats the text
		return popFailure{status: http.StatusConflict, text: err.Error(), code: cause.Reason, cause: cause}
	}
	if objectread.IsReason(cause.Reason) {
		return unreadableFailure(cause)
	}
	text := x.brokerFailureText("pop failed", err)
	return popFailure{status: http.StatusInternalServerError, text: text, cause: cause}
}

func (f *popFailure) appendFields(dst []byte) []byte {
	dst = appendField(dst, `"error":`, f.text)
	dst = appendNonEmpty(dst, `,"code":`, f.code)
	return appendCause(dst, f.cause)
}
