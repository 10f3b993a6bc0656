package web

import (
	"errors"
	"fmt"
	"net/http"

	"waggle/api/jsonwire"
	"waggle/internal/lib/spelling"
)

// A request is refused if a part of it would be ignored, or replaced by a default, because the rest would be applied
// without that part. With Env.StrictQueen it is served as Queen serves it, and the response has a warning.
//
// Names are compared with the OpenAPI document (request_shape.go). Handlers check values and their combinations.

// MaxQuotedName is how many characters of a name or value an error repeats.
const MaxQuotedName = 64

// IgnoredError describes a part of a request that would be ignored.
type IgnoredError struct {
	// Problem is a sentence that begins with the name of the field.
	Problem, Remedy string
	// unknown is the name, if the problem is that the broker does not know it.
	unknown string
}

// Error implements error.
func (e *IgnoredError) Error() string { return e.Problem + ", so nothing was applied; " + e.Remedy }

// UnknownName describes a name that does not belong where it stands, such as "a field of a transaction".
func UnknownName(name, where, remedy string) *IgnoredError {
	return &IgnoredError{
		Problem: fmt.Sprintf("%+.*q is not %s", MaxQuotedName, name, where),
		Remedy:  remedy,
		unknown: spelling.Clip(name, MaxQuotedName),
	}
}

// RepeatedName describes a name that stands twice.
func RepeatedName(name, where string) *IgnoredError {
	return &IgnoredError{Problem: fmt.Sprintf("%q stands twice in %s", name, where), Remedy: "send it once"}
}

// InvalidValue describes a value that a default would replace. wanted says what the field takes.
func InvalidValue(name, value, wanted string) *IgnoredError {
	problem := fmt.Sprintf("%s cannot be %+.*q", name, MaxQuotedName, value)
	return &IgnoredError{Problem: problem, Remedy: "use " + wanted}
}

// WithoutEffect describes a known field that does nothing under the condition.
func WithoutEffect(name, condition, remedy string) *IgnoredError {
	return &IgnoredError{Problem: name + " has no effect " + condition, Remedy: remedy}
}

// Refusal returns the error that refuses the request. It is nil if ignored is, or if a warning takes its place.
func (x *Exchange) Refusal(ignored *IgnoredError) error {
	if ignored == nil {
		return nil
	}

	warning := ignored.Problem + "; " + ignored.Remedy
	if x.env.StrictQueen {
		x.addWarning(warning)
		return nil
	}
	x.logWarning(warning)
	return ignored
}

// Accept is refusal for callers that have no error to return. After false, the request has been answered.
func (x *Exchange) Accept(ignored *IgnoredError) bool {
	err := x.Refusal(ignored)
	if err != nil {
		x.FailRequest(err)
	}
	return err == nil
}

// FailRequest responds with 400. It tells an unknown name apart, so that a later client can do without that field.
func (x *Exchange) FailRequest(err error) {
	ignored, isIgnored := errors.AsType[*IgnoredError](err)
	if !isIgnored || ignored.unknown == "" {
		x.Fail(http.StatusBadRequest, err.Error(), "")
		return
	}

	x.Answer(http.StatusBadRequest, func(dst []byte) []byte {
		dst = jsonwire.AppendString(append(dst, `{"error":`...), err.Error())
		dst = jsonwire.AppendString(append(dst, `,"code":"unknown_field","field":`...), ignored.unknown)
		return append(dst, '}')
	})
}
