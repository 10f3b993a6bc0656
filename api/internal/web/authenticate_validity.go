package api

import (
	"context"
	"io"
	"net/http"

	"waggle/api/auth"
)

// keyRefusalText is the error of every 401 for an API key. Released SDKs take a text that they do not know for a
// proxy's, and keep retrying.
const keyRefusalText = "Authentication required"

// keyEnded is the refusal of a request whose API key was valid when it arrived.
var keyEnded = &auth.Refusal{
	Status: http.StatusUnauthorized, Text: "API key was revoked or has expired", Reason: auth.ReasonAPIKey,
}

func (x *exchange) hasKey() bool { return x.identity != nil && x.identity.IsKey() }

// keyHasEnded reports whether the caller's API key has stopped being valid during the request.
func (x *exchange) keyHasEnded() bool { return x.hasKey() && x.identity.Validity.Err() != nil }

// cancelWithKey makes the end of the caller's API key look like the end of its connection, until release is called.
// A pop then gives its leased messages back without counting a delivery.
func (x *exchange) cancelWithKey() (release func()) {
	if !x.hasKey() {
		return func() {}
	}

	ctx, cancel := context.WithCancel(x.r.Context())
	stop := context.AfterFunc(x.identity.Validity, cancel)
	x.r = x.r.WithContext(ctx)
	return func() {
		stop()
		cancel()
	}
}

// whileValid runs a handler. If the request may wait, the end of its API key cancels it and makes the response a 401,
// unless it calls mustRespond. Changes are left to finish, so that their callers learn the outcome.
func (x *exchange) whileValid(handle handler) {
	mayWait := x.r.Method == http.MethodGet || x.r.Method == http.MethodHead || x.pattern == "/api/v1/fetch"
	if !mayWait || !x.hasKey() {
		handle(x)
		return
	}

	release := x.cancelWithKey()
	defer release()
	guarded := &validWriter{ResponseWriter: x.w, validity: x.identity.Validity}
	x.w = guarded
	handle(x)
	x.w = guarded.ResponseWriter

	if !guarded.begun && x.keyHasEnded() {
		x.refuseCredential(keyEnded)
	}
}

// mustRespond lets the response through even if the caller's API key ends, because it reports committed work.
func (x *exchange) mustRespond() {
	if guarded, ok := x.w.(*validWriter); ok {
		guarded.begun = true
	}
}

// validWriter drops a response that would begin after the validity has ended.
type validWriter struct {
	http.ResponseWriter
	validity context.Context
	begun    bool
}

func (w *validWriter) begin() bool {
	w.begun = w.begun || w.validity.Err() == nil
	return w.begun
}

// WriteHeader implements http.ResponseWriter.
func (w *validWriter) WriteHeader(status int) {
	if w.begin() {
		w.ResponseWriter.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter.
func (w *validWriter) Write(data []byte) (int, error) {
	if !w.begin() {
		return 0, io.ErrClosedPipe
	}
	return w.ResponseWriter.Write(data)
}

// Unwrap gives http.ResponseController the connection's deadlines.
func (w *validWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
