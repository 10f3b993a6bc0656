package broker

import (
	"context"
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
	errPushLimit  = fault.Cause{Reason: fault.TenantLimit, Detail: "WG0404 the tenant has reached its queue or partition limit"}
	errPushName   = fault.Cause{Reason: fault.InvalidName, Detail: "WG0406 the queue or partition name is too long or contains invalid characters"}
	errPushNoKey  = fault.Cause{Reason: fault.Encryption, Detail: refusedClearText}
)

// OutcomeUnknown reports that the item failed but may have been stored. Retry it with the same transaction ID.
func (r PushResult) OutcomeUnknown() bool {
	return r.Status == Failed && r.Cause.Reason == fault.OutcomeUnknown
}

// NotStored reports that the item failed and that this push certainly did not store it.
func (r PushResult) NotStored() bool { return r.Status == Failed && !r.OutcomeUnknown() }

func (r *PushResult) setCause(cause fault.Cause) {
	r.Cause, r.Reason = cause, ""
	if !fault.Retryable(cause.Reason) {
		r.Reason = cause.Error()
	}
}

// CheckLanes returns an error if the last flush of a lane failed and the flush pool still cannot write. It sends no statement
// while flushes succeed.
func (b *Broker) CheckLanes(ctx context.Context) error {
	for _, l := range b.lanes {
		if l.failing.Load() {
			return b.db.CheckFlushWritable(ctx)
		}
	}
	return nil
}
