package objectread

import (
	"errors"
	"fmt"

	"waggle/fault"
)

const (
	// CodeUnavailable is the operator code of a store that does not respond, or is not configured.
	CodeUnavailable = "WG0961"
	// CodeDamaged is the operator code of an object that is missing or has other bytes than were uploaded.
	CodeDamaged = "WG0962"
)

var (
	errNoStore  = errors.New("this broker has no --object-store")
	errMismatch = errors.New("its length or checksum is wrong")
	errStalled  = fmt.Errorf("no data for %s", stallTimeout)
	errBusy     = errors.New("timed out waiting for other transfers")
)

// Error is the failure to read one body. Its text is for operators, and may name the store's host. Clients get its
// fault.Cause, which errors.As also finds.
type Error struct {
	// Object is the name of the object, or empty if the reference is malformed.
	Object string
	// Damaged says that the object is missing or wrong, so that a retry will not help.
	Damaged bool
	// Err is the underlying failure. It is not unwrapped, so that it is never taken for a failure of the database.
	Err error
}

func (e *Error) Error() string {
	return fmt.Sprintf("%s read object %q: %v", e.Code(), e.Object, e.Err)
}

// Unwrap returns the Cause.
func (e *Error) Unwrap() error { return e.Cause() }

// Code returns CodeDamaged or CodeUnavailable.
func (e *Error) Code() string {
	if e.Damaged {
		return CodeDamaged
	}
	return CodeUnavailable
}

// Cause returns what a client is told.
func (e *Error) Cause() fault.Cause {
	if e.Damaged {
		const text = "%s object %q is missing or damaged; restore it, or seek past the offsets that `waggle why` names"
		return fault.Cause{Reason: fault.ObjectDamaged, Detail: fmt.Sprintf(text, CodeDamaged, e.Object)}
	}

	text := " the messages are in the object store, which is unavailable; retry later"
	if errors.Is(e.Err, errNoStore) {
		text = " the messages are in the object store; start this broker with --object-store"
	}
	return fault.Cause{Reason: fault.ObjectStoreUnavailable, Detail: CodeUnavailable + text}
}
