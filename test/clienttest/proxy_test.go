package clienttest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// proxy stands between a program and one broker.
type proxy struct {
	url     string
	forward *httputil.ReverseProxy

	mu    sync.Mutex // guards what follows
	fault fault
	// acks are the bodies of ack requests.
	acks []string
}

// fault gets each request, with its body, instead of the broker. It may call next to pass one on.
type fault func(w http.ResponseWriter, r *http.Request, body []byte, next forwarder)

// forwarder sends the request to the broker with this body, and writes the response to w.
type forwarder func(w http.ResponseWriter, body []byte)

func newProxy(t *testing.T, broker *testkit.Member) *proxy {
	target, err := url.Parse(broker.URL)
	require.NoError(t, err)

	transport := &http.Transport{}
	p := &proxy{forward: &httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(target) },
		Transport:    transport,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}}

	server := httptest.NewServer(p)
	p.url = server.URL
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	return p
}

// set applies a fault to later requests. Nil removes it.
func (p *proxy) set(f fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
}

// acksSeen returns the text of all ack requests.
func (p *proxy) acksSeen() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.acks, "\n")
}

func (p *proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}

	p.mu.Lock()
	f := p.fault
	if isAck(r) {
		p.acks = append(p.acks, string(body))
	}
	p.mu.Unlock()

	next := func(w http.ResponseWriter, body []byte) {
		r.Body = io.NopCloser(bytes.NewReader(body))
		r.ContentLength = int64(len(body))
		p.forward.ServeHTTP(w, r)
	}
	if f == nil {
		next(w, body)
		return
	}
	f(w, r, body, next)
}

func isPush(r *http.Request) bool { return r.URL.Path == "/api/v1/push" }

func isAck(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, "/api/v1/ack") }

// hold delays all later requests until restore is called, as a broken network does.
func (p *proxy) hold() (restore func()) {
	restored := make(chan struct{})
	p.set(func(w http.ResponseWriter, r *http.Request, body []byte, next forwarder) {
		select {
		case <-restored:
			next(w, body)
		case <-r.Context().Done():
		}
	})
	return func() { close(restored) }
}

// loseResponses lets the broker apply the next requests that match, and then breaks their connections. It returns the
// number that is still to be lost.
func (p *proxy) loseResponses(count int64, matches func(*http.Request) bool) *atomic.Int64 {
	remaining := new(atomic.Int64)
	remaining.Store(count)
	p.set(func(w http.ResponseWriter, r *http.Request, body []byte, next forwarder) {
		if !matches(r) || remaining.Add(-1) < 0 {
			next(w, body)
			return
		}
		next(httptest.NewRecorder(), body)
		panic(http.ErrAbortHandler)
	})
	return remaining
}

// delayNext breaks the connection of the next request that matches, and hands out a function that delivers it later.
func (p *proxy) delayNext(matches func(*http.Request) bool) <-chan func() {
	delayed := make(chan func(), 1)
	var isDone atomic.Bool
	p.set(func(w http.ResponseWriter, r *http.Request, body []byte, next forwarder) {
		if !matches(r) || isDone.Swap(true) {
			next(w, body)
			return
		}

		late := r.Clone(context.Background())
		late.Body = io.NopCloser(bytes.NewReader(body))
		delayed <- func() { p.forward.ServeHTTP(httptest.NewRecorder(), late) }
		panic(http.ErrAbortHandler)
	})
	return delayed
}

// dropDelivery makes the broker behave like release 0.3.0, which ignores the delivery mode of a pop.
func dropDelivery(w http.ResponseWriter, r *http.Request, body []byte, next forwarder) {
	if strings.HasSuffix(r.URL.Path, "/worker-filters") {
		http.NotFound(w, r) // it has no route on which a worker joins its group
		return
	}

	query := r.URL.Query()
	query.Del("delivery")
	query.Del("perKey")
	r.URL.RawQuery = query.Encode()

	// That release also ignores a pop that comes with acks.
	var fields map[string]json.RawMessage
	if isAck(r) && json.Unmarshal(body, &fields) == nil {
		delete(fields, "pop")
		body, _ = json.Marshal(fields) // it has just been decoded
	}
	next(w, body)
}
