package contract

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
	var rollback *Rollback
	switch {
	case errors.Is(err, pg.ErrUnknownOutcome), errors.Is(err, ErrResponseLost), errors.Is(err, ErrAckUnconfirmed):
		return fault.Cause{Reason: fault.OutcomeUnknown}
	case errors.As(err, &cause):
		return cause
	case errors.As(err, &rollback) && rollback.Cause.Reason != "":
		return rollback.Cause
	case errors.As(err, &sealed):
		return fault.Cause{Reason: fault.Encryption}
	case errors.Is(err, ErrLimit):
		return fault.Cause{
			Reason: fault.TenantLimit,
			Detail: "WG0404 the tenant has reached its queue, partition or consumer group limit",
		}
	case errors.Is(err, ErrName):
		return fault.Cause{Reason: fault.InvalidName}
	case errors.Is(err, ErrClosed):
		return fault.Cause{Reason: fault.Draining}
	case errors.Is(err, delivery.ErrRetry):
		return ErrContention
	case errors.Is(err, ErrTimeout):
		return fault.Cause{Reason: fault.DatabaseTimeout}
	case errors.Is(err, ErrRetry), errors.Is(err, ErrGone), errors.Is(err, ErrRegistering), errors.Is(err,
		ErrOptionsChanged), errors.Is(err, ErrCursorMoved):
		return ErrContention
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
	// ErrOverloaded refuses a push for which there is no admission capacity.
	ErrOverloaded = fault.Cause{Reason: fault.Overloaded}
	// ErrContention ends a request whose every attempt has met a concurrent change.
	ErrContention = fault.Cause{Reason: fault.Contention}
)

// ErrClosed ends the work of a broker that is closing.
var ErrClosed = errors.New("broker closed")

// ErrResponseLost means that a flush has committed, but the results of its acks and claims are unknown.
var ErrResponseLost = errors.New("connection lost during commit")

// ErrAckUnconfirmed ends an autoAck pop whose acks the database did not confirm.
var ErrAckUnconfirmed = errors.New("the database did not confirm the acks of an autoAck pop")

// ErrGone restarts a pop whose queue, group or ready set no longer exists.
var ErrGone = errors.New("queue or consumer group no longer exists")

// ErrTimeout ends a pop that has waited too long for the database.
var ErrTimeout = errors.New("timed out waiting for the database")

// ErrRetry restarts a pop or a transaction that has changed nothing, because what it had read is outdated.
var ErrRetry = errors.New("claimed records no longer exist")

// ErrRegistering ends a pop's wait for the registration of its group. The registration continues.
var ErrRegistering = Unavailable(errors.New("the group is still being registered"))

// ErrOptionsChanged rolls back work that was prepared with an outdated version of a queue's options.
var ErrOptionsChanged = errors.New("queue options changed")

// ErrCursorMoved rolls back an ack whose cursor has changed since its offsets were looked up.
var ErrCursorMoved = errors.New("cursor moved")
