package webhook

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/oauth2"

	"waggle/feature/connector"
	"waggle/internal/lib/secreturl"
	"waggle/internal/lib/tokencache"
)

// An HTTP/2 connection outlives the requests that time out on it. It is pinged after pingInterval without a frame from
// the server, and closed if the response or a write takes pingTimeout.
const pingInterval, pingTimeout = 15 * time.Second, 10 * time.Second

type sender struct {
	config *connector.Destination
	auth   *connector.DestinationAuth
	client *http.Client
	// tokenClient calls the token endpoint. Without a tls block, it is client.
	tokenClient *http.Client
	tokens      *tokencache.Cache
}

// Open returns a sender that follows no redirects.
func Open(config *connector.Destination) (_ connector.Sender, err error) {
	s := &sender{
		config: config,
		auth:   cmp.Or(config.Auth, &connector.DestinationAuth{}),
		client: newClient(config.Timeout(), config.TLS.Config()),
	}

	s.tokenClient = s.client
	if config.TLS != nil {
		s.tokenClient = newClient(config.Timeout(), config.TLS.TokenEndpointConfig())
	}
	s.tokens = s.auth.NewCache(s.tokenClient)
	return s, err
}

func newClient(timeout time.Duration, security *tls.Config) *http.Client {
	transport := &http.Transport{
		Proxy: secreturl.Proxy,
		// A connection attempt continues after its request has ended, so it needs timeouts of its own.
		DialContext:         (&net.Dialer{Timeout: timeout}).DialContext,
		TLSHandshakeTimeout: timeout,
		TLSClientConfig:     security,
		MaxIdleConnsPerHost: 1024,
		IdleConnTimeout:     time.Minute,
		ForceAttemptHTTP2:   true,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:  pingInterval,
			PingTimeout:      pingTimeout,
			WriteByteTimeout: pingTimeout,
		},
	}
	return &http.Client{
		Transport:     transport,
		Timeout:       timeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func (s *sender) Close() {
	s.client.CloseIdleConnections()
	s.tokenClient.CloseIdleConnections()
}

func (s *sender) Send(ctx context.Context, m connector.Message) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, s.address(), bytes.NewReader(m.Body))
	if err != nil {
		return secreturl.ErrMalformed // the error quotes the URL
	}
	request.Header = m.Header
	request.Header.Set("Content-Type", s.config.ContentTypeOf(m))
	s.applyHost(request)
	if err := s.sign(m); err != nil {
		return err
	}
	token, err := s.authenticate(request)
	if err != nil {
		return s.config.TLS.Explain(err)
	}

	response, err := s.client.Do(request)
	if err != nil {
		return s.config.TLS.Explain(errors.Unwrap(err)) // without the URL, which may hold a secret
	}
	defer func() { _ = response.Body.Close() }()
	_, _ = io.CopyN(io.Discard, response.Body, 64<<10)

	if response.StatusCode == http.StatusUnauthorized {
		s.tokens.Refuse(token)
	}
	return s.classify(response)
}

// address joins the paths and the queries of baseUrl and path.
func (s *sender) address() string {
	if s.config.Path == "" {
		return string(s.config.BaseURL)
	}

	base, baseQuery := splitQuery(string(s.config.BaseURL))
	path, query := splitQuery(s.config.Path)
	address := strings.TrimSuffix(base, "/") + path + "?" + strings.Trim(baseQuery+"&"+query, "&")
	return strings.TrimSuffix(address, "?")
}

// splitQuery drops the fragment, which would swallow whatever is appended to it.
func splitQuery(address string) (path, query string) {
	address, _, _ = strings.Cut(address, "#")
	path, query, _ = strings.Cut(address, "?")
	return path, query
}

// applyHost makes a fixed Host header take effect. The connection and its certificate remain those of baseUrl.
func (s *sender) applyHost(request *http.Request) {
	host := request.Header.Get("Host")
	if host == "" {
		return
	}
	request.Host = host

	// Without TLS, Go would ask an HTTP proxy for that host, and the message would go to another server.
	proxy, err := s.client.Transport.(*http.Transport).Proxy(request)
	if err == nil && proxy != nil && request.URL.Scheme == "http" && !strings.HasPrefix(proxy.Scheme, "socks") {
		request.URL.Opaque = "//" + request.URL.Host + cmp.Or(request.URL.EscapedPath(), "/")
	}
}

// authenticate returns the OAuth token that it has added, or nil.
func (s *sender) authenticate(request *http.Request) (*oauth2.Token, error) {
	switch s.auth.Type {
	case "header":
		request.Header.Set(cmp.Or(s.auth.HeaderName, "Authorization"), string(s.auth.HeaderValue))
	case "basic":
		request.SetBasicAuth(s.auth.Username, string(s.auth.Password))
	case "oauth2":
		token, err := s.tokens.Get(request.Context())
		if err != nil {
			return nil, err
		}
		token.SetAuthHeader(request)
		return token, nil
	}
	return nil, nil
}

func (s *sender) classify(response *http.Response) error {
	if response.StatusCode/100 == 2 {
		return nil
	}
	failure := &connector.SendError{Err: fmt.Errorf("the receiver returned status %d", response.StatusCode)}
	switch response.StatusCode {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		failure.Permanent = true
	}
	if seconds, err := strconv.ParseUint(response.Header.Get("Retry-After"), 10, 32); err == nil {
		failure.RetryAfter = time.Duration(seconds) * time.Second
	} else if at, err := http.ParseTime(response.Header.Get("Retry-After")); err == nil {
		failure.RetryAfter = time.Until(at)
	}
	return failure
}
