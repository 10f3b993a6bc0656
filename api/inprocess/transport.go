// Package inprocess connects a client to a broker in the same process.
package inprocess

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
)

// Transport is an http.RoundTripper that calls a handler.
type Transport struct {
	Handler http.Handler
	// Stopped returns an error once the broker has stopped.
	Stopped func() error
}

// RoundTrip implements http.RoundTripper.
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	served, w := *r, &recorder{header: http.Header{}}
	if served.Body == nil {
		served.Body = http.NoBody
	}
	defer served.Body.Close()
	if err := t.Stopped(); err != nil {
		return nil, err
	}
	if t.Handler.ServeHTTP(w, &served); r.Context().Err() != nil {
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: cmp.Or(w.status, http.StatusOK), Header: w.header, Body: io.NopCloser(w), ContentLength: int64(w.Len()), Request: r}, nil
}

type recorder struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *recorder) Header() http.Header    { return w.header }
func (w *recorder) WriteHeader(status int) { w.status = status }
