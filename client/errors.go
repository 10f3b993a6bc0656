package client

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"waggle/fault"
)

// Error is a broker's refusal: an answer outside 2xx.
type Error struct {
	Method string
	URL    string
	Status int
	// Message is the body's "error" where there is one, else the body's text.
	Message string
	// Code is the body's "code"; most answers have none.
	Code string
	// Again says that an earlier try of the same call may have taken effect: its answer was lost.
	Again bool
	// Reason classifies a server error; package fault lists the values. Detail is an optional description.
	Reason, Detail string

	// foreign is set if the response is not a broker's. temporary makes the error match ErrUnavailable as well.
	foreign, temporary bool
	// takesCompactPush is set if the response is from a push handler that reads the compact encoding.
	takesCompactPush bool
}

func (e *Error) Error() string {
	return e.Method + " " + e.URL + ": " + e.reason()
}

// reason leaves the call out.
func (e *Error) reason() string {
	text := fmt.Sprintf("%d %s", e.Status, http.StatusText(e.Status))
	cause := fault.Cause{Reason: e.Reason, Detail: e.Detail}.Error()
	switch {
	case cause != "" && (e.Message == noDatabase || e.Status == http.StatusServiceUnavailable):
		text += ": " + cause
	case cause != "" && e.Status == http.StatusInternalServerError:
		text += ": " + e.Message + ": " + cause
	case e.Detail != "" && e.Message != "":
		text += ": " + e.Message + ": " + e.Detail
	case e.Message != "":
		text += ": " + e.Message
	}
	if e.Code != "" {
		text += " (" + e.Code + ")"
	}
	if e.foreign {
		text += " (not a broker's response; check the URL and any proxy)"
	}
	return text
}

// Attempt is one try of a call that failed everywhere.
type Attempt struct {
	URL string
	Err error
}

// UnreachableError says that no broker could serve a call: each either did not answer or answered with a server error.
type UnreachableError struct {
	// Tried holds the last failure of each broker, in the order of the attempts.
	Tried []Attempt

	// sent is set if any attempt may have been applied.
	sent bool
}

func (e *UnreachableError) Error() string {
	parts := make([]string, len(e.Tried))
	for i, a := range e.Tried {
		reason := a.Err.Error()
		var refused *Error
		if errors.As(a.Err, &refused) {
			reason = refused.reason()
		}
		parts[i] = fmt.Sprintf("%s (%s)", a.URL, reason)
	}
	return "no broker could serve the request; tried " + strings.Join(parts, ", ")
}

// Unwrap gives the failures to errors.Is and errors.As.
func (e *UnreachableError) Unwrap() []error {
	errs := make([]error, len(e.Tried))
	for i, a := range e.Tried {
		errs[i] = a.Err
	}
	return errs
}

// note keeps the latest failure of each broker.
func (e *UnreachableError) note(url string, err error) {
	for i := range e.Tried {
		if e.Tried[i].URL == url {
			e.Tried[i].Err = err
			return
		}
	}
	e.Tried = append(e.Tried, Attempt{URL: url, Err: err})
}

// LostAnswerError says that a call which must not be repeated may have taken effect: its answer never came, or was a server
// error.
type LostAnswerError struct {
	URL string
	Err error
}

func (e *LostAnswerError) Error() string {
	reason := e.Err.Error()
	var refused *Error
	if errors.As(e.Err, &refused) {
		reason = refused.reason()
	}
	return fmt.Sprintf("the response from %s was lost; the request may have taken effect: %s", e.URL, reason)
}

// Unwrap is the transport's error, or the *Error.
func (e *LostAnswerError) Unwrap() error { return e.Err }

// NotStoredError says that some items of a push were not confirmed as stored.
type NotStoredError struct {
	Failed, Of int
	// Reason describes the first failure if retrying cannot help, and is empty otherwise.
	Reason string
	// Cause is that of the first failed item, or fault.OutcomeUnknown if any failed item may have been stored.
	Cause fault.Cause
}

func (e *NotStoredError) Error() string {
	text := fmt.Sprintf("%d of %d messages were not stored", e.Failed, e.Of)
	if e.Cause.Reason == fault.OutcomeUnknown {
		text = fmt.Sprintf("%d of %d messages may not have been stored", e.Failed, e.Of)
	}
	if cause := cmp.Or(e.Cause.Error(), e.Reason); cause != "" {
		text += ": " + cause
	}
	return text
}

// CauseOf returns the cause that a broker reported for a failed request, or the zero Cause if none did.
func CauseOf(err error) fault.Cause {
	var notStored *NotStoredError
	var response *Error
	var rollback *RollbackError
	switch {
	case errors.As(err, &rollback):
		return fault.Cause{Reason: rollback.Cause}
	case errors.As(err, &notStored):
		return notStored.Cause
	case errors.As(err, &response):
		return fault.Cause{Reason: response.Reason, Detail: response.Detail}
	}
	return fault.Cause{}
}

// InvalidPayloadError says that an item's payload is not JSON; nothing was sent.
type InvalidPayloadError struct {
	Index int
}

func (e *InvalidPayloadError) Error() string {
	return fmt.Sprintf("payload of item %d is not valid JSON", e.Index)
}
