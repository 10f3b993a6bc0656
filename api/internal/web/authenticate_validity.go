package web

import (
	"context"
	"io"
	"net/http"

	"waggle/api/auth"
)

// KeyRefusalText is the error of every 401 for an API key. Released SDKs take a text that they do not know for a
// proxy's, and keep retrying.
const KeyRefusalText = "Authentication required"

// KeyEnded is the refusal of a request whose API key was valid when it arrived.
var KeyEnded = &auth.Refusal{
	Status: http.StatusUnauthorized, Text: "API key was revoked or has expired", Reason: auth.ReasonAPIKey,
}

// HasKey reports whether the caller has an API key.
func (x *Exchange) HasKey() bool { return x.Identity != nil && x.Identity.IsKey() }

// KeyHasEnded reports whether the caller's API key has stopped being valid during the request.
func (x *Exchange) KeyHasEnded() bool { return x.HasKey() && x.Identity.Validity.Err() != nil }

// CancelWithKey makes the end of the caller's API key look like the end of its connection, until release is called.
// A pop then gives its leased messages back without counting a delivery.
func (x *Exchange) CancelWithKey() (release func()) {
	if !x.HasKey() {
		return func() {}
	}

	ctx, cancel := context.WithCancel(x.Context())
	stop := context.AfterFunc(x.Identity.Validity, cancel)
	x.R = x.R.WithContext(ctx)
	return func() {
		stop()
		cancel()
	}
}

// WhileValid runs a handler. If the request may wait, the end of its API key cancels it and makes the response a 401,
// unless it calls MustRespond. Changes are left to finish, so that their callers learn the outcome.
func (x *Exchange) WhileValid(handle Handler) {
	mayWait := x.R.Method == http.MethodGet || x.R.Method == http.MethodHead || x.Pattern == "/api/v1/fetch"
	if !mayWait || !x.HasKey() {
		handle(x)
		return
	}

	release := x.CancelWithKey()
	defer release()
	guarded := &validWriter{ResponseWriter: x.W, validity: x.Identity.Validity}
	x.W = guarded
	handle(x)
	x.W = guarded.ResponseWriter

	if !guarded.begun && x.KeyHasEnded() {
		x.RefuseCredential(KeyEnded)
	}
}

// MustRespond lets the response through even if the caller's API key ends, because it reports committed work.
func (x *Exchange) MustRespond() {
	if guarded, ok := x.W.(*validWriter); ok {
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
