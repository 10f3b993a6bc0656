package router

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"time"

	"waggle/client/internal/routing"
	"waggle/internal/domain/discoverywire"
)

const (
	// listTimeout covers a request for the list, and the lookup of the name in it.
	listTimeout   = 5 * time.Second
	lookUpTimeout = 10 * time.Second
	maxBodyBytes  = 1 << 20
)

// LookUp returns the addresses of a host, which may itself be one.
type LookUp func(ctx context.Context, host string) ([]netip.Addr, error)

// probe sends nothing private: it passes the client by, which would add a URL's password and cookies.
func (r *Router) probe(background context.Context, link *Link, probe routing.Probe) {
	ctx, cancel := context.WithTimeout(background, routing.ProbeTimeout)
	defer cancel()

	header := http.Header{}
	if probe.Challenge != "" {
		header.Set(discoverywire.ChallengeHeader, probe.Challenge)
	}
	transport := link.transport()
	if link.unlimited != nil {
		transport = link.unlimited
	}
	response, _, err := r.get(ctx, transport.RoundTrip, link.Base+discoverywire.ProbePath, header)

	var answer routing.Answer
	if err == nil && response.StatusCode < http.StatusInternalServerError {
		answer = routing.Answer{
			IsAnswered: true,
			Unready:    response.Header.Get(discoverywire.UnreadyHeader),
			Proof:      response.Header.Get(discoverywire.ProofHeader),
			BrokerID:   response.Header.Get(discoverywire.BrokerHeader),
			Version:    response.Header.Get(discoverywire.BrokersHeader),
		}
	}

	r.mu.Lock()
	defer r.unlock()
	if background.Err() != nil {
		r.table.Cancelled(probe, time.Now())
		return
	}
	r.table.Probed(probe, answer, time.Now())
}

func (r *Router) list(background context.Context, link *Link, receiver string) {
	ctx, cancel := context.WithTimeout(background, listTimeout)
	defer cancel()
	list, connection, status := r.readList(ctx, link, receiver)

	r.mu.Lock()
	defer r.unlock()
	isPassing := status == http.StatusUnauthorized || status == http.StatusTooManyRequests
	if status == 0 || status >= http.StatusInternalServerError || isPassing {
		r.table.ListFailed(link.route, status != 0 || background.Err() != nil, time.Now())
		return
	}
	r.table.Listed(link.route, list, connection, time.Now())
}

// readList returns the status 0 without a response from the link's broker, and an empty list for any but a valid one.
func (r *Router) readList(ctx context.Context, link *Link, receiver string) (routing.List, routing.Connection, int) {
	var connection routing.Connection
	if r.usesProxy(link.route) {
		return routing.List{}, connection, http.StatusOK
	}

	header := http.Header{}
	nameReceiver(header, receiver)
	if token := r.config.Token(); token != "" {
		header.Set("Authorization", "Bearer "+token)
	}
	traced := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(got httptrace.GotConnInfo) {
		// An address that is no IP address stays invalid, and so is not direct.
		connection.Local, _ = netip.ParseAddrPort(got.Conn.LocalAddr().String())
		connection.Remote, _ = netip.ParseAddrPort(got.Conn.RemoteAddr().String())
	}})
	response, body, err := r.get(traced, link.HTTP.Do, link.Base+discoverywire.BrokersPath, header)
	if err != nil || checkReceiver(response, receiver) != nil {
		return routing.List{}, routing.Connection{}, 0
	}

	list, err := routing.ParseList(body)
	if err != nil || response.StatusCode != http.StatusOK {
		return routing.List{}, connection, response.StatusCode
	}
	if link.route.Origin != routing.Learned && list.SelfHost() != "" && !connection.Remote.Addr().IsLoopback() {
		connection.Advertised, _ = r.addressesOf(ctx, list.SelfHost()) // without any, the route is not direct
	}
	return list, connection, response.StatusCode
}

type sendFunc func(*http.Request) (*http.Response, error)

// get returns a response and its body, which it has closed.
func (r *Router) get(ctx context.Context, send sendFunc, url string, h http.Header) (*http.Response, []byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, nil, err
	}
	request.Header = h
	request.Header.Set("User-Agent", r.config.UserAgent)

	response, err := send(request)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = response.Body.Close() }()

	body, err := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes))
	return response, body, err
}

func (r *Router) lookUp(background context.Context, route *routing.Route) {
	ctx, cancel := context.WithTimeout(background, lookUpTimeout)
	defer cancel()

	var found []netip.AddrPort
	port, err := net.DefaultResolver.LookupPort(ctx, "tcp", cmp.Or(route.URL.Port(), route.URL.Scheme))
	if err == nil && !r.usesProxy(route) {
		addresses, _ := r.addressesOf(ctx, route.URL.Hostname()) // requests report a name that does not resolve
		for _, address := range addresses {
			found = append(found, netip.AddrPortFrom(address.Unmap(), uint16(port)))
		}
	}

	r.mu.Lock()
	defer r.unlock()
	r.table.LookedUp(route, found, time.Now())
}

func (r *Router) addressesOf(ctx context.Context, host string) ([]netip.Addr, error) {
	if r.config.LookUp != nil {
		return r.config.LookUp(ctx, host)
	}
	return net.DefaultResolver.LookupNetIP(ctx, "ip", host)
}
