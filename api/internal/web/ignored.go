package api

import (
	"errors"
	"fmt"
	"net/http"

	"waggle/internal/lib/spelling"
)

// A request is refused if a part of it would be ignored, or replaced by a default, because the rest would be applied
// without that part. With Settings.StrictQueen it is served as Queen serves it, and the response has a warning.
//
// Names are compared with the OpenAPI document (request_shape.go). Handlers check values and their combinations.

// maxQuotedName is how many characters of a name or value an error repeats.
const maxQuotedName = 64

// ignoredError describes a part of a request that would be ignored.
type ignoredError struct {
	// problem is a sentence that begins with the name of the field.
	problem, remedy string
	// unknown is the name, if the problem is that the broker does not know it.
	unknown string
}

func (e *ignoredError) Error() string { return e.problem + ", so nothing was applied; " + e.remedy }

// unknownName describes a name that does not belong where it stands, such as "a field of a transaction".
func unknownName(name, where, remedy string) *ignoredError {
	return &ignoredError{
		problem: fmt.Sprintf("%+.*q is not %s", maxQuotedName, name, where),
		remedy:  remedy,
		unknown: spelling.Clip(name, maxQuotedName),
	}
}

func repeatedName(name, where string) *ignoredError {
	return &ignoredError{problem: fmt.Sprintf("%q stands twice in %s", name, where), remedy: "send it once"}
}

// invalidValue describes a value that a default would replace. wanted says what the field takes.
func invalidValue(name, value, wanted string) *ignoredError {
	problem := fmt.Sprintf("%s cannot be %+.*q", name, maxQuotedName, value)
	return &ignoredError{problem: problem, remedy: "use " + wanted}
}

// withoutEffect describes a known field that does nothing under the condition.
func withoutEffect(name, condition, remedy string) *ignoredError {
	return &ignoredError{problem: name + " has no effect " + condition, remedy: remedy}
}

// refusal returns the error that refuses the request. It is nil if ignored is, or if a warning takes its place.
func (x *exchange) refusal(ignored *ignoredError) error {
	if ignored == nil {
		return nil
	}

	warning := ignored.problem + "; " + ignored.remedy
	if x.server.settings.StrictQueen {
		x.addWarning(warning)
		return nil
	}
	x.logWarning(warning)
	return ignored
}

// accept is refusal for callers that have no error to return. After false, the request has been answered.
func (x *exchange) accept(ignored *ignoredError) bool {
	err := x.refusal(ignored)
	if err != nil {
		x.failRequest(err)
	}
	return err == nil
}

// failRequest responds with 400. It tells an unknown name apart, so that a later client can do without that field.
func (x *exchange) failRequest(err error) {
	ignored, isIgnored := errors.AsType[*ignoredError](err)
	if !isIgnored || ignored.unknown == "" {
		x.fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	x.answer(http.StatusBadRequest, func(dst []byte) []byte {
		dst = appendField(dst, `{"error":`, err.Error())
		dst = appendField(dst, `,"code":"unknown_field","field":`, ignored.unknown)
		return append(dst, '}')
	})
}
