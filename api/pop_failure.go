package api

import (
	"errors"
	"net/http"

	"waggle/api/internal/web"
	"waggle/broker"
	"waggle/fault"
	"waggle/internal/storage/objectread"
)

const codeDeliveryMismatch = "delivery_mismatch"

// failPop responds to a pop that the data plane refused or could not serve.
func failPop(x *web.Exchange, err error) {
	x.AnswerFailure(popFailureOf(x, err))
}

// popFailureOf gives status 409 to the errors that another broker or a retry would repeat.
func popFailureOf(x *web.Exchange, err error) web.Failure {
	if errors.As(err, new(*broker.DeliveryMismatchError)) {
		return web.Failure{Status: http.StatusConflict, Text: err.Error(), Code: codeDeliveryMismatch}
	}

	cause := broker.CauseOf(err)
	if cause.Reason == fault.MigrationRequired {
		cause.Detail = "" // it repeats the text
		return web.Failure{Status: http.StatusConflict, Text: err.Error(), Code: cause.Reason, Cause: cause}
	}
	if objectread.IsReason(cause.Reason) {
		return web.UnreadableFailure(cause)
	}
	text := x.BrokerFailureText("pop failed", err)
	return web.Failure{Status: http.StatusInternalServerError, Text: text, Cause: cause}
}
