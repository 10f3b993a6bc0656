package scaletest_test

import (
	"bytes"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"waggle/internal/testkit"
)

// balancer sends each request to a random broker. It fails the test for an error that a client's retry would hide.
type balancer struct {
	URL      string
	brokers  atomic.Pointer[testkit.Cluster]
	requests atomic.Int64
}

func startBalancer(t *testing.T, brokers testkit.Cluster) *balancer {
	b := &balancer{}
	b.use(brokers)
	transport := &http.Transport{MaxIdleConnsPerHost: 100}
	server := httptest.NewServer(&httputil.ReverseProxy{
		Transport: transport,
		Rewrite:   b.choose,
		ErrorLog:  log.New(io.Discard, "", 0),
		ModifyResponse: func(r *http.Response) error {
			if r.StatusCode < http.StatusTooManyRequests {
				return nil
			}
			defer func() { _ = r.Body.Close() }()
			body, err := io.ReadAll(r.Body)
			r.Body = io.NopCloser(bytes.NewReader(body))
			t.Errorf("%s: %s: %s", r.Request.URL, r.Status, body)
			return err
		},
		ErrorHandler: func(w http.ResponseWriter, r *http.Request, err error) {
			if r.Context().Err() == nil {
				t.Errorf("%s: %v", r.URL, err)
			}
			w.WriteHeader(http.StatusBadGateway)
		},
	})
	t.Cleanup(transport.CloseIdleConnections)
	t.Cleanup(server.Close)
	b.URL = server.URL
	return b
}

func (b *balancer) use(brokers testkit.Cluster) { b.brokers.Store(&brokers) }

func (b *balancer) choose(r *httputil.ProxyRequest) {
	b.requests.Add(1)
	brokers := *b.brokers.Load()
	target, _ := url.Parse(brokers[rand.IntN(len(brokers))].URL) // the harness made it
	r.SetURL(target)
}
