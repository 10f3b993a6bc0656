// Package feature holds what the key-value store, timers and schedules share: their dependencies, the errors of the HTTP contract,
// per-tenant limits and group commit.
package feature

import (
	"fmt"
	"net/http"
)

// Error refuses a request. Nothing of it has been applied.
type Error struct {
	Status int `json:"-"`
	// Code and Reason are fixed by the contract. Reason may be empty.
	Code   string `json:"error"`
	Reason string `json:"reason,omitempty"`
	Detail string `json:"detail"`
}

func (e *Error) Error() string { return e.Detail }

// Refuse returns an Error without a reason.
func Refuse(status int, code, format string, args ...any) *Error {
	return &Error{Status: status, Code: code, Detail: fmt.Sprintf(format, args...)}
}

// TooLarge refuses a field that exceeds its size limit.
func TooLarge(field string, limit int) *Error {
	return Refuse(http.StatusRequestEntityTooLarge, "payload_too_large", "%s exceeds %d bytes; store large data elsewhere and send a reference", field, limit)
}
