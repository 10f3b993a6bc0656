package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
	"weak"

	"waggle/client/internal/router"
	"waggle/internal/lib/secreturl"
)

const (
	// DefaultURL is where a broker listens unless told otherwise.
	DefaultURL = "http://127.0.0.1:6632"
	// TenantHeader names the tenant of a request to brokers that run with tenancy on.
	TenantHeader = "X-Queen-Tenant"

	defaultCallTimeout = 30 * time.Second
	defaultDownFor     = 5 * time.Second
	defaultRounds      = 3
	dialTimeout        = 2 * time.Second
	// waitAllowance is how much longer than its own timeout a waiting pop is given to answer.
	waitAllowance = 5 * time.Second
	idleConns     = 1024
)

// Config says which brokers to use and how. The zero value of each field is a sensible default.
type Config struct {
	// URLs are the brokers' base URLs; none means DefaultURL. A URL without a scheme is taken as http.
	URLs []string
	// NoDiscovery keeps the client to URLs. Otherwise it also uses each address of a name, and the other brokers of the
	// cluster, unless it reaches them through a proxy or HTTP has a transport other than an *http.Transport.
	NoDiscovery bool
	// Logger is told when a broker becomes unavailable, and when it returns. The default is slog.Default().
	Logger *slog.Logger
	// Token is sent as a bearer token when not empty.
	Token string
	// RefreshToken, if set, returns a new token. The client calls it before the first request if Token is empty, and
	// after a 401, and then repeats the request. Concurrent requests share one call, and calls never overlap. The
	// context ends after Timeout.
	RefreshToken func(ctx context.Context) (string, error)
	// Tenant is sent in TenantHeader when not empty.
	Tenant string
	// Timeout bounds one attempt of a call; a waiting pop is given its own timeout and five seconds on top.
	Timeout time.Duration
	// DownFor is how long a broker that responded with a server error is left alone, and the longest delay between the
	// probes of one that is down. The default is five seconds.
	DownFor time.Duration
	// Rounds is how often a call goes through the brokers before it gives up, with a growing pause between rounds.
	Rounds int
	// Failed, when set, is told of each attempt at which a broker failed, also when a later one succeeds. Calls may tell it at
	// the same time.
	Failed func(url string, err error)
	// HTTP replaces the client's own connection pool. Its Timeout should be zero, or parked pops are cut off.
	// Redirects are refused unless it has a CheckRedirect.
	HTTP *http.Client
	// Direct, if set, serves pushes, pops, acks and lease extensions instead of HTTP.
	Direct Direct
}

// Client calls a cluster. It is safe for concurrent use.
type Client struct {
	// mask removes what may be a password from the errors of the transport.
	mask secreturl.Mask

	config Config
	http   *http.Client
	owned  *http.Transport
	router *router.Router
	token  *tokenSource
	// readsWire is set once a broker has reported that no broker of the cluster can ignore the wire object.
	readsWire  atomic.Bool
	pushes     pushNegotiation
	sharedAcks ackSender
}

// New checks the configuration; it does not connect.
func New(config Config) (*Client, error) {
	if len(config.URLs) == 0 {
		config.URLs = []string{DefaultURL}
	}
	if config.Timeout <= 0 {
		config.Timeout = defaultCallTimeout
	}
	if config.DownFor <= 0 {
		config.DownFor = defaultDownFor
	}
	if config.Rounds <= 0 {
		config.Rounds = defaultRounds
	}
	c := &Client{config: config, http: config.HTTP, token: newTokenSource(config)}
	c.mask = secreturl.NewMask(strings.Join(config.URLs, ",")) // a comma in a password may have divided a URL
	var bases []*url.URL
	for _, text := range config.URLs {
		base, err := baseURL(text)
		if err != nil {
			return nil, c.mask.Error(err)
		}
		bases = append(bases, base)
	}
	c.config.URLs = nil // the caller's slice
	if c.http == nil {
		c.owned = newTransport()
		c.http = &http.Client{Transport: c.owned, CheckRedirect: refuseRedirect}
	}
	if c.http.CheckRedirect == nil {
		copied := *c.http
		copied.CheckRedirect = refuseRedirect
		c.http = &copied
	}

	// The router must not hold the client, or its timer would keep one that was dropped without Close.
	mask, owner := c.mask, weak.Make(c)
	c.router = router.New(router.Config{
		URLs: bases, Discovery: !config.NoDiscovery, DownFor: config.DownFor, HTTP: c.http, Token: c.token.get,
		UserAgent: userAgent, Show: func(url string) string { return mask.Text(secreturl.Show(url)) },
		Logger: config.Logger, IsAbandoned: func() bool { return owner.Value() == nil },
	})
	return c, nil
}

// Format prints the brokers' URLs for every verb, because the client's fields hold its token and passwords.
func (c *Client) Format(state fmt.State, _ rune) {
	_, _ = fmt.Fprintf(state, "waggle client of %s", strings.Join(c.URLs(), ", "))
}

// URLs are the brokers' base URLs in the order they were given, for people to read: passwords are replaced.
func (c *Client) URLs() []string {
	var urls []string
	for _, link := range c.router.Configured() {
		urls = append(urls, link.Shown)
	}
	return urls
}

// Close ends the client's probes and gives its idle connections back.
func (c *Client) Close() {
	c.router.Pause()
	if c.owned != nil {
		c.owned.CloseIdleConnections()
	}
}

func baseURL(text string) (*url.URL, error) {
	text = strings.TrimSpace(text)
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	parsed, err := secreturl.Parse(text)
	if err == nil && strings.Contains(parsed.Opaque+parsed.RawQuery+parsed.Fragment, "@") {
		err = secreturl.ErrMalformed
	}
	if err != nil {
		return nil, fmt.Errorf("parse broker url: %w", err)
	}
	if parsed.Scheme != "http" && parsed.Scheme != "https" {
		return nil, fmt.Errorf("broker url %q: scheme must be http or https", secreturl.Show(text))
	}
	if parsed.Host == "" {
		return nil, fmt.Errorf("broker url %q has no host", secreturl.Show(text))
	}
	if parsed.RawQuery != "" || parsed.Fragment != "" {
		return nil, fmt.Errorf("broker url %q must not contain a query or fragment", secreturl.Show(text))
	}
	parsed.Path, parsed.RawPath = strings.TrimRight(parsed.Path, "/"), strings.TrimRight(parsed.RawPath, "/")
	return parsed, nil
}

// newTransport keeps enough idle connections for many concurrent calls: the library's default of two per host would
// open and close a connection for nearly every call.
func newTransport() *http.Transport {
	return &http.Transport{
		Proxy:                 secreturl.Proxy,
		DialContext:           (&net.Dialer{Timeout: dialTimeout, KeepAlive: 15 * time.Second}).DialContext,
		MaxIdleConns:          0,
		MaxIdleConnsPerHost:   idleConns,
		IdleConnTimeout:       90 * time.Second,
		TLSHandshakeTimeout:   5 * time.Second,
		ExpectContinueTimeout: time.Second,
		DisableCompression:    true,
		WriteBufferSize:       32 << 10,
		ReadBufferSize:        32 << 10,
	}
}

// errRedirect guards against names that a server in between would "clean": no broker ever redirects.
var errRedirect = errors.New("broker responded with a redirect")

func refuseRedirect(*http.Request, []*http.Request) error { return errRedirect }
