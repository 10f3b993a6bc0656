package router

import (
	"cmp"
	"context"
	"net"
	"net/http"

	"waggle/client/internal/liveness"
	"waggle/client/internal/routing"
	"waggle/client/internal/winddown"
)

// Link is a route and its connections.
type Link struct {
	// Name is what routing.Wish.First takes.
	Name string
	// Base is the URL to which a request adds its path, and Host is its host without the port.
	Base, Host string
	// Shown is Base for people to read.
	Shown string
	// HTTP makes its requests.
	HTTP *http.Client
	// PollLimit keeps its long polls within what its proxies allow.
	PollLimit liveness.Limit
	// Distance is how long its TLS handshakes take.
	Distance winddown.Distance

	route *routing.Route
	// unlimited makes the probes if HTTP limits its connections, which slow requests could all hold.
	unlimited *http.Transport
	// watches are the requests that wait for a response.
	watches map[*Watch]struct{}
	// checkWaiters receive whether the running check has found silence.
	checkWaiters []chan<- bool
}

// linkOf needs the lock.
func (r *Router) linkOf(route *routing.Route) *Link {
	if link, found := r.links[route]; found {
		return link
	}

	base := route.URL.String()
	link := &Link{
		Name: route.Name, Base: base, Host: route.URL.Hostname(), Shown: r.config.Show(base), HTTP: r.config.HTTP,
		route: route, watches: map[*Watch]struct{}{},
	}
	if route.Origin != routing.Configured {
		own := *r.config.HTTP
		own.Transport = r.transportFor(route)
		link.HTTP = &own
	}
	if limited, ok := link.transport().(*http.Transport); ok && limited.MaxConnsPerHost > 0 {
		link.unlimited = limited.Clone()
		link.unlimited.MaxConnsPerHost = 0
	}

	r.links[route] = link
	return link
}

func (l *Link) transport() http.RoundTripper { return cmp.Or(l.HTTP.Transport, http.DefaultTransport) }

// transportOf returns nil for a transport whose requests could go anywhere, or that may add credentials.
func transportOf(client *http.Client) *http.Transport {
	roundTripper := client.Transport
	if roundTripper == nil {
		roundTripper = http.DefaultTransport
	}

	transport, ok := roundTripper.(*http.Transport)
	//lint:ignore SA1019 a copy would pass these by
	if !ok || transport.DialTLSContext != nil || transport.DialTLS != nil || transport.Dial != nil {
		return nil
	}
	return transport
}

func (r *Router) transportFor(route *routing.Route) *http.Transport {
	transport := r.transport.Clone()
	transport.Proxy = nil // the route descends from one that uses none
	if !route.Dial.IsValid() {
		return transport
	}

	dial := transport.DialContext
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return dial(ctx, network, route.Dial.String())
	}
	return transport
}

// usesProxy reports whether the route's requests pass a forward proxy.
func (r *Router) usesProxy(route *routing.Route) bool {
	if route.Origin != routing.Configured || r.transport.Proxy == nil {
		return false
	}

	proxy, err := r.transport.Proxy(&http.Request{Method: http.MethodGet, URL: route.URL, Header: http.Header{}})
	return proxy != nil || err != nil
}

// release needs the lock.
func (l *Link) release() {
	l.endCheck(false)
	if l.unlimited != nil {
		l.unlimited.CloseIdleConnections()
	}
	if l.route.Origin != routing.Configured {
		l.HTTP.CloseIdleConnections()
	}
}
