package contract

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"waggle/fault"
	"waggle/pg"
)

// ErrQueueExists says that a configure with CreateOnly has found the queue.
var ErrQueueExists = errors.New("the queue already exists; omit createOnly to change it")

// ErrVersionConflict says that a configure named a version of the options which is not the stored one.
var ErrVersionConflict = errors.New("ifVersion does not match the current version of the queue options")

// InvalidOptionError refuses the options of a configure.
type InvalidOptionError struct {
	// Invalid holds the names of the options that cannot be taken.
	Invalid []string
	// Reason says in words what is wrong with them.
	Reason string
}

func (e *InvalidOptionError) Error() string {
	if e.Reason == "" {
		return "invalid options: " + strings.Join(e.Invalid, ", ")
	}
	return e.Reason
}

// unavailableError marks a failure to get a connection to the database.
type unavailableError struct{ cause error }

// Unavailable wraps an error to say that the database is unavailable. Front ends recognize the result by its method
// Unavailable() bool.
func Unavailable(cause error) error { return &unavailableError{cause: cause} }

func (e *unavailableError) Error() string { return "no database connection: " + e.cause.Error() }

func (e *unavailableError) Unwrap() error { return e.cause }

// Unavailable tells that the failure is of the kind.
func (e *unavailableError) Unavailable() bool { return true }

// MarkUnreachable is Unavailable if the error shows that the statement was not sent. It returns other errors, and nil,
// unchanged.
func MarkUnreachable(err error) error {
	if pg.Unreachable(err) || errors.Is(err, pg.ErrHistoryChanged) && !errors.Is(err, pg.ErrUnknownOutcome) {
		return Unavailable(err)
	}
	return err
}

// ReadFailure is Unavailable for the error of a read, which is always safe to retry. It leaves cancellations and the
// broker's own refusals unchanged.
func ReadFailure(err error) error {
	for _, other := range []error{ErrGone, ErrRegistering, ErrClosed, ErrLimit, context.Canceled} {
		if errors.Is(err, other) {
			return err
		}
	}
	if _, mismatch := errors.AsType[*DeliveryMismatchError](err); mismatch {
		return err
	}
	return Unavailable(err)
}

// InvalidSetting returns an *InvalidOptionError for one setting. The problem continues a sentence that begins with the
// name.
func InvalidSetting(name, problem string) error {
	return &InvalidOptionError{Invalid: []string{name}, Reason: name + " " + problem}
}

// ErrInvalidDelivery refuses an unknown delivery mode.
var ErrInvalidDelivery = InvalidSetting("delivery", "must be partition, key or message")

// DeliveryMismatchError refuses a request that does not fit the group's delivery mode.
type DeliveryMismatchError struct {
	// Queue and Group name the consumer group.
	Queue, Group string
	// Stored is the group's mode, and Requested that of the request. Stored is empty if the group has no mode yet, but
	// settings that partition delivery would ignore.
	Stored, Requested Delivery
}

func (e *DeliveryMismatchError) Error() string {
	if e.Stored == "" {
		return fmt.Sprintf("consumer group %q of queue %q has settings that need key or message delivery: "+
			"pop with one of those, or reset the settings with `waggle group configure`", e.Group, e.Queue)
	}
	return fmt.Sprintf("consumer group %q of queue %q uses %s delivery, not %s delivery: "+
		"pop with delivery=%s, or change the mode with `waggle group configure`",
		e.Group, e.Queue, e.Stored, e.Requested, e.Stored)
}

// ErrNotFound means that the object does not exist, or belongs to another tenant.
var ErrNotFound = errors.New("not found")

// ErrNoDeadLetter says that there is no such dead letter, or not any more.
var ErrNoDeadLetter = errors.New("no such dead letter")

// ErrUnknownTopic means that a queue does not exist, or that a partition number is not below its keyPartitions.
var ErrUnknownTopic = errors.New("unknown topic or partition")

// ErrQueueChanged means that nothing was done, because an SQSQueue is no longer current. Call RefreshSQSQueue.
var ErrQueueChanged = errors.New("the queue was changed or deleted")

// ErrInFlightLimit ends a receive without a wait, when its group may lease no more messages.
var ErrInFlightLimit = errors.New("the consumer group has reached its limit of leased messages")

// Rollback is the error of a transaction that was not applied, unless its Cause is fault.OutcomeUnknown.
type Rollback struct {
	// Reason is ReasonDuplicate, ReasonAckRejected or ReasonDatabase.
	Reason string
	// Text explains it to the client.
	Text string
	// Cause classifies a ReasonDatabase. With fault.OutcomeUnknown, the bundle may have been applied.
	Cause fault.Cause
}

func (r *Rollback) Error() string { return r.Text }

// Rollback reasons, as reported to HTTP clients.
const (
	ReasonDuplicate   = "duplicate"
	ReasonAckRejected = "ack_rejected"
	ReasonDatabase    = "db_error"
)

// IsUnavailable reports whether err wraps a result of Unavailable.
func IsUnavailable(err error) bool {
	_, found := errors.AsType[*unavailableError](err)
	return found
}

// ErrUnknownQueue means that the tenant has no queue of that name.
var ErrUnknownQueue = errors.New("unknown queue")
