package s3test

import (
	"bytes"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/retry"
)

// Operation is a kind of request.
type Operation string

// The operations of an object store.
const (
	Put    Operation = http.MethodPut
	Get    Operation = http.MethodGet
	Delete Operation = http.MethodDelete
	List   Operation = "LIST"
)

func operationOf(r *http.Request) Operation {
	if r.URL.Query().Has("list-type") {
		return List
	}
	return Operation(r.Method)
}

// Fault handles a request in place of the store, to which it may pass it.
type Fault func(w http.ResponseWriter, r *http.Request, store http.Handler)

// Proxy counts and disturbs the requests to a Fake or a Seaweed. It leaves their signatures valid.
type Proxy struct {
	// URL is the endpoint.
	URL string

	store http.Handler

	mu       sync.Mutex // guards what follows
	fault    Fault
	requests map[Operation]int
}

// NewProxy starts a proxy that stops when the test ends.
func NewProxy(t testing.TB, endpoint string) *Proxy {
	target, err := url.Parse(endpoint)
	require.NoError(t, err)

	transport := &http.Transport{MaxIdleConnsPerHost: 64, DisableCompression: true}
	p := &Proxy{requests: map[Operation]int{}}
	p.store = &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme = target.Scheme
			r.Out.URL.Host = target.Host
		},
		Transport: transport,
		ErrorLog:  log.New(io.Discard, "", 0),
	}

	server := httptest.NewServer(p)
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	p.URL = server.URL
	return p
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.requests[operationOf(r)]++
	fault := p.fault
	p.mu.Unlock()

	body, err := io.ReadAll(r.Body) // only after that does a closed connection end the request's context
	if err != nil {
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))

	if fault == nil {
		p.store.ServeHTTP(w, r)
		return
	}
	fault(w, r, p.store)
}

// Inject applies a fault to new requests, in place of the previous one. Nil lets them pass.
func (p *Proxy) Inject(fault Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = fault
}

// Requests returns how many requests of an operation have begun.
func (p *Proxy) Requests(operation Operation) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests[operation]
}

// Outage is the Fault that closes the connection without a response.
func Outage(http.ResponseWriter, *http.Request, http.Handler) { panic(http.ErrAbortHandler) }

// Hang is the Fault that waits until the client gives up.
func Hang(_ http.ResponseWriter, r *http.Request, _ http.Handler) { <-r.Context().Done() }

// Delay holds each request back.
func Delay(delay time.Duration) Fault {
	return func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if retry.Sleep(r.Context(), delay) == nil {
			store.ServeHTTP(w, r)
		}
	}
}

// Refusal responds with an error of S3.
func Refusal(status int, code string) Fault {
	return func(w http.ResponseWriter, _ *http.Request, _ http.Handler) { Refuse(w, status, code) }
}

// Only limits a fault to one operation.
func Only(operation Operation, fault Fault) Fault {
	return func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if operationOf(r) != operation {
			store.ServeHTTP(w, r)
			return
		}
		fault(w, r, store)
	}
}

// Every applies a fault to one of each n requests, beginning with the first.
func Every(n int64, fault Fault) Fault {
	var requests atomic.Int64
	return func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if (requests.Add(1)-1)%n != 0 {
			store.ServeHTTP(w, r)
			return
		}
		fault(w, r, store)
	}
}
