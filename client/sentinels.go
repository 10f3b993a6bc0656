package client

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"waggle/fault"
)

// Errors for errors.Is. The typed errors of this package match them, and carry the details.
var (
	// ErrUnavailable is a temporary failure. It can come with ErrOutcomeUnknown. A proxy's refusal of a push, pop, ack
	// or extension matches both ErrUnavailable and the error of its status.
	ErrUnavailable = errors.New("temporarily unavailable")
	// ErrOutcomeUnknown means that the request may have been applied.
	ErrOutcomeUnknown = errors.New("outcome unknown")
	ErrInvalid        = errors.New("invalid request")
	ErrTooLarge       = errors.New("request too large")
	ErrUnauthorized   = errors.New("token missing or invalid")
	// ErrTokenExpired comes with ErrUnauthorized.
	ErrTokenExpired = errors.New("token expired; set Config.RefreshToken")
	// ErrForbidden covers missing roles and exceeded quotas.
	ErrForbidden = errors.New("forbidden")
	ErrNotFound  = errors.New("not found")
	ErrConflict  = errors.New("conflict")
	// ErrQueueFull means that the queue has reached its size limit. The client does not retry a push that gets it.
	ErrQueueFull = errors.New("queue is full")
	// ErrClosed means that the embedded broker has stopped.
	ErrClosed = errors.New("the embedded broker has stopped")
	// ErrUnsupported means that the broker is too old for a feature, or that the database upgrade is not finalized.
	ErrUnsupported = errors.New("not supported by the broker")
	// ErrDeliveryUnsupported means that the broker ignored PopRequest.Delivery. It comes with ErrUnsupported.
	ErrDeliveryUnsupported = fmt.Errorf("key and message delivery are %w: upgrade all brokers", ErrUnsupported)
	// ErrDeliveryMismatch means that the group has another delivery mode. It comes with ErrConflict.
	ErrDeliveryMismatch = errors.New("the consumer group has another delivery mode")
	// ErrFilterConflict means that a live consumer of the group has another filter. It comes with ErrConflict.
	ErrFilterConflict = errors.New("a live consumer of the group has another filter")
	// ErrDuplicate, ErrLeaseLost and ErrPrecondition roll a transaction back.
	ErrDuplicate    = errors.New("transaction ID already stored")
	ErrLeaseLost    = errors.New("lease expired or message not leased")
	ErrPrecondition = errors.New("required key-value write not applied")
)

// errBrokerTooOld follows a response that only a broker before 0.6.0 gives.
var errBrokerTooOld = fmt.Errorf("%w: upgrade all brokers to 0.6.0 or later, then run `waggle migrate finalize`",
	ErrUnsupported)

var statusErrors = map[int]error{
	http.StatusBadRequest: ErrInvalid, http.StatusUnauthorized: ErrUnauthorized, http.StatusForbidden: ErrForbidden, http.StatusNotFound: ErrNotFound,
	http.StatusConflict: ErrConflict, http.StatusRequestEntityTooLarge: ErrTooLarge, http.StatusTooManyRequests: ErrUnavailable,
	http.StatusNotImplemented: ErrUnsupported, http.StatusMisdirectedRequest: ErrUnavailable,
}

var reasonErrors = map[string]error{
	fault.OutcomeUnknown: ErrOutcomeUnknown, fault.MigrationRequired: ErrUnsupported, fault.InvalidName: ErrInvalid, fault.TenantLimit: ErrForbidden,
	"duplicate": ErrDuplicate, "ack_rejected": ErrLeaseLost, "kv_precondition": ErrPrecondition,
	fault.QueueFull: ErrQueueFull,
}

func reasonIs(reason string, target error) bool {
	return reasonErrors[reason] == target || target == ErrUnavailable && fault.Retryable(reason)
}

// Is implements errors.Is.
func (e *Error) Is(target error) bool {
	switch {
	case target == ErrOutcomeUnknown && e.Again, target == ErrUnavailable && e.temporary:
		return true
	case target == ErrTokenExpired:
		return e.Status == http.StatusUnauthorized && e.Message == tokenExpired
	case target == ErrQueueFull:
		return e.Code == fault.QueueFull || e.Reason == fault.QueueFull
	case target == ErrDeliveryMismatch:
		return e.Code == codeDeliveryMismatch
	case target == ErrFilterConflict:
		return e.Code == "filter_conflict"
	case target == ErrLeaseLost && e.Code == "lease_lost":
		return true
	case target == ErrUnsupported && e.Code == fault.MigrationRequired:
		return true
	case e.Code == "no_such_route":
		return target == ErrUnsupported
	case statusErrors[e.Status] != nil:
		return target == statusErrors[e.Status]
	}
	return e.Status >= http.StatusInternalServerError && reasonIs(e.Reason, target)
}

// Is implements errors.Is.
func (e *UnreachableError) Is(target error) bool {
	if target == ErrUnavailable {
		return slices.ContainsFunc(e.Tried, func(a Attempt) bool { return !errors.As(a.Err, new(*Error)) })
	}
	return target == ErrOutcomeUnknown && e.sent
}

// Is implements errors.Is.
func (e *LostAnswerError) Is(target error) bool {
	return target == ErrOutcomeUnknown || target == ErrUnavailable
}

// Is implements errors.Is.
func (e *NotStoredError) Is(target error) bool { return reasonIs(e.Cause.Reason, target) }

// Is implements errors.Is.
func (e *InvalidPayloadError) Is(target error) bool { return target == ErrInvalid }

// Is implements errors.Is.
func (e *RollbackError) Is(target error) bool {
	if e.Reason != "db_error" {
		return reasonErrors[e.Reason] == target
	}
	return reasonIs(cmp.Or(e.Cause, fault.OutcomeUnknown), target)
}
