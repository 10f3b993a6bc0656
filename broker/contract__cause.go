package broker

import (
	"errors"

	"waggle/broker/internal/delivery"
	"waggle/fault"
	"waggle/pg"
)

// CauseOf classifies the error of a failed request for clients. An error that it does not recognize is fault.Internal.
func CauseOf(err error) fault.Cause {
	var cause fault.Cause
	var sealed *SealedError
	switch {
	case errors.Is(err, pg.ErrUnknownOutcome), errors.Is(err, errAnswerLost), errors.Is(err, errNotCommitted):
		return fault.Cause{Reason: fault.OutcomeUnknown}
	case errors.As(err, &cause):
		return cause
	case errors.As(err, &sealed):
		return fault.Cause{Reason: fault.Encryption}
	case errors.Is(err, ErrLimit):
		return fault.Cause{Reason: fault.TenantLimit, Detail: "WG0404 the tenant has reached its queue, partition or consumer group limit"}
	case errors.Is(err, errName):
		return fault.Cause{Reason: fault.InvalidName}
	case errors.Is(err, errClosed):
		return fault.Cause{Reason: fault.Draining}
	case errors.Is(err, delivery.ErrRetry):
		return errContention
	case errors.Is(err, errLate):
		return fault.Cause{Reason: fault.DatabaseTimeout}
	case errors.Is(err, errAgain), errors.Is(err, errGone), errors.Is(err, errRegistering), errors.Is(err, errOptions), errors.Is(err, errMoved):
		return errContention
	}
	if cause = pg.CauseOf(err); cause.Reason != "" {
		return cause
	}
	var connection interface{ Unavailable() bool }
	if errors.As(err, &connection) && connection.Unavailable() {
		return fault.Cause{Reason: fault.DatabaseUnreachable}
	}
	return fault.Cause{Reason: fault.Internal}
}

var (
	errOverloaded = fault.Cause{Reason: fault.Overloaded}
	errContention = fault.Cause{Reason: fault.Contention}
)

// errClosed ends what still runs when the broker is closed.
var errClosed = errors.New("broker closed")

// errAnswerLost says that what a flush carried is committed, and that nobody heard what became of acks and claims.
var errAnswerLost = errors.New("connection lost during commit")

// errNotCommitted ends an autoAck pop whose acks the database did not confirm.
var errNotCommitted = errors.New("the database did not confirm the acks of an autoAck pop")

// errGone ends calls whose queue or group was deleted, or that must look around anew: they begin again.
var errGone = errors.New("queue or consumer group no longer exists")

// errLate ends calls that the database kept waiting beyond what their clients would.
var errLate = errors.New("timed out waiting for the database")

// errAgain begins a call anew: what it claimed had been emptied meanwhile.
var errAgain = errors.New("claimed records no longer exist")

// errRegistering ends calls that would wait for the registration for longer than for anything else in the database.
var errRegistering = Unavailable(errors.New("the group is still being registered"))

// errOptions rolls back an ack whose queue has other options than this broker knows.
var errOptions = errors.New("queue options changed")

// errMoved rolls back an ack whose cursor is not as it was when its offsets were looked up.
var errMoved = errors.New("cursor moved")
