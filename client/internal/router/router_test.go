package router_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	. "waggle/client/internal/router"
	"waggle/client/internal/routing"
	"waggle/internal/domain/discoverywire"
	"waggle/internal/testkit"
	"waggle/internal/testkit/certtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// broker is a mock that speaks the protocol.
type broker struct {
	*httptest.Server

	mu       sync.Mutex // guards what follows
	id, key  string
	peers    []*broker
	requests []*http.Request
}

func newBroker(t *testing.T, id string, config *tls.Config) *broker {
	return newBrokerAt(t, "127.0.0.1:0", id, config)
}

func newBrokerAt(t *testing.T, address, id string, config *tls.Config) *broker {
	listener, err := net.Listen("tcp", address)
	require.NoError(t, err)

	b := &broker{id: id, key: "ours"}
	b.Server = &httptest.Server{Listener: listener, TLS: config, Config: &http.Server{
		Handler: b, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
	}}
	if config == nil {
		b.Start()
	} else {
		b.StartTLS()
	}
	t.Cleanup(b.Close)
	return b
}

func (b *broker) change(change func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
}

func (b *broker) lists(peers ...*broker) { b.change(func() { b.peers = peers }) }

func (b *broker) seen(path string) []*http.Request {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(b.requests), func(r *http.Request) bool { return r.URL.Path != path })
}

func (b *broker) port() int { return b.Listener.Addr().(*net.TCPAddr).Port }

func (b *broker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.requests = append(b.requests, r)

	if receiver := r.Header.Get(discoverywire.ReceiverHeader); receiver != "" && b.key == "ours" {
		if receiver != b.id {
			w.WriteHeader(http.StatusMisdirectedRequest)
			return
		}
		w.Header().Set(discoverywire.ReceiverHeader, receiver)
	}

	w.Header().Set(discoverywire.BrokersHeader, "v")
	w.Header().Set(discoverywire.BrokerHeader, b.id)
	w.Header().Set(discoverywire.ProofHeader, b.key+r.Header.Get(discoverywire.ChallengeHeader))
	list := discoverywire.List{
		Self: b.id, Challenge: "c", Port: b.port(), ClientPort: int(netip.MustParseAddrPort(r.RemoteAddr).Port()),
		Brokers: []discoverywire.Broker{{ID: b.id, URL: b.URL, Ready: true, Proof: "oursc"}},
	}
	for _, peer := range b.peers {
		entry := discoverywire.Broker{ID: "peer", URL: peer.URL, Ready: true, Proof: "oursc"}
		list.Brokers = append(list.Brokers, entry)
	}
	_ = json.NewEncoder(w).Encode(list)
}

func newRouter(t *testing.T, seed string, transport http.RoundTripper, addresses ...string) *Router {
	parsed, err := url.Parse(seed)
	require.NoError(t, err)

	client := &http.Client{Transport: transport}
	r := New(Config{
		URLs: []*url.URL{parsed}, Discovery: true, DownFor: time.Second, HTTP: client,
		Token: func() string { return "secret" }, Show: func(url string) string { return url },
		Logger: slog.New(slog.DiscardHandler),
		LookUp: func(context.Context, string) (found []netip.Addr, _ error) {
			for _, address := range addresses {
				found = append(found, netip.MustParseAddr(address))
			}
			return found, nil
		},
	})
	t.Cleanup(func() {
		r.Pause()
		client.CloseIdleConnections()
	})
	return r
}

// request makes one as the client does, and returns the error of Responded.
func request(t *testing.T, r *Router, link *Link) error {
	sent, err := http.NewRequestWithContext(t.Context(), http.MethodGet, link.Base+"/work", nil)
	require.NoError(t, err)
	watch := r.Watch(link, sent.Header, Freely, func(error) {})
	defer watch.End()

	response, err := link.HTTP.Do(sent)
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())
	return watch.Responded(response)
}

// secondLink returns nil while the router can use only its configured one.
func secondLink(r *Router) *Link { return r.Choose(routing.Wish{}, r.Configured()) }

func awaitSecondLink(t *testing.T, r *Router) *Link {
	require.NoError(t, request(t, r, r.Configured()[0]))
	testkit.Eventually(t, "a second route is up", func() bool { return secondLink(r) != nil })
	return secondLink(r)
}

// requireNoSecondLink gives the router's list, lookup and probes far more time than they need.
func requireNoSecondLink(t *testing.T, r *Router) {
	require.NoError(t, request(t, r, r.Configured()[0]))
	for range testkit.Polls(500*time.Millisecond, 20*time.Millisecond) {
		require.Nil(t, secondLink(r))
	}
}

func TestALearnedBrokerGetsNothingPrivateUntilItHasProvedItself(t *testing.T) {
	t.Parallel()
	seed, peer := newBroker(t, "seed", nil), newBroker(t, "peer", nil)
	seed.lists(peer)
	peer.change(func() { peer.key = "theirs" })
	r := newRouter(t, strings.Replace(seed.URL, "//", "//user:password@", 1), &http.Transport{})

	requireNoSecondLink(t, r)
	require.Empty(t, peer.seen(discoverywire.BrokersPath))
	require.Equal(t, "Bearer secret", seed.seen(discoverywire.BrokersPath)[0].Header.Get("Authorization"))

	peer.change(func() { peer.key = "ours" })
	require.Equal(t, peer.URL, awaitSecondLink(t, r).Base)
	for _, probe := range peer.seen(discoverywire.ProbePath) {
		require.Empty(t, probe.Header.Get("Authorization"))
	}
}

func TestAResponseFromAnotherProcessIsNotBelieved(t *testing.T) {
	t.Parallel()
	seed, peer := newBroker(t, "seed", nil), newBroker(t, "peer", nil)
	seed.lists(peer)
	r := newRouter(t, seed.URL, &http.Transport{})
	link := awaitSecondLink(t, r)
	require.NoError(t, request(t, r, link))

	peer.change(func() { peer.id = "restarted" })
	require.ErrorIs(t, request(t, r, link), ErrOtherBroker)
	peer.change(func() { peer.key = "theirs" })
	require.ErrorContains(t, request(t, r, link), "another program")
}

type wrapper struct{ *http.Transport }

func TestNothingInBetweenIsPassedBy(t *testing.T) {
	t.Parallel()
	seed, peer := newBroker(t, "seed", nil), newBroker(t, "peer", nil)
	seed.lists(peer)
	target, err := url.Parse(seed.URL)
	require.NoError(t, err)
	proxy := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(target) }})
	defer proxy.Close()
	proxyURL, err := url.Parse(proxy.URL)
	require.NoError(t, err)

	requireNoSecondLink(t, newRouter(t, proxy.URL, &http.Transport{}))
	requireNoSecondLink(t, newRouter(t, seed.URL, wrapper{&http.Transport{}}))
	forward := &http.Transport{Proxy: http.ProxyURL(proxyURL)}
	named := strings.Replace(seed.URL, "127.0.0.1", "localhost", 1)
	requireNoSecondLink(t, newRouter(t, named, forward, "127.0.0.1", "127.0.0.2"))
	require.Empty(t, peer.seen(discoverywire.ProbePath))
}

func TestEachAddressOfANameIsARouteUnderThatName(t *testing.T) {
	t.Parallel()
	first := newBroker(t, "first", nil)
	second := newBrokerAt(t, "127.0.0.2:"+strconv.Itoa(first.port()), "second", nil)
	named := strings.Replace(first.URL, "127.0.0.1", "localhost", 1)
	r := newRouter(t, named, &http.Transport{}, "127.0.0.1", "127.0.0.2")

	testkit.Eventually(t, "the second address gets a request", func() bool {
		require.NoError(t, request(t, r, r.Choose(routing.Wish{Key: time.Now().String()}, nil)))
		return len(second.seen("/work")) > 0
	})
	require.Equal(t, named, "http://"+second.seen("/work")[0].Host)
}

func TestALearnedBrokerNeedsTheConfiguredNameInItsCertificate(t *testing.T) {
	t.Parallel()
	authority := certtest.NewAuthority(t)
	serving := func(name string) *tls.Config {
		return &tls.Config{Certificates: authority.MutualTLS(authority.Issue(name)).Certificates}
	}
	trusting := &tls.Config{RootCAs: authority.MutualTLS(authority.Issue("any")).ClientCAs}
	newSeed := func(peer *broker) *Router {
		seed := newBroker(t, "seed", serving("localhost"))
		seed.lists(peer)
		named := strings.Replace(seed.URL, "127.0.0.1", "localhost", 1)
		return newRouter(t, named, &http.Transport{TLSClientConfig: trusting})
	}

	requireNoSecondLink(t, newSeed(newBroker(t, "peer", serving("other.example"))))
	requireNoSecondLink(t, newSeed(newBroker(t, "peer", nil)))

	r := newSeed(newBroker(t, "peer", serving("localhost")))
	require.NoError(t, request(t, r, awaitSecondLink(t, r)))
}

func TestAProbeDoesNotWaitForALimitedConnection(t *testing.T) {
	t.Parallel()
	began := make(chan struct{})
	busy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/work" {
			close(began)
			<-r.Context().Done()
		}
	}))
	defer busy.Close()

	var urls []*url.URL
	for _, text := range []string{busy.URL, newBroker(t, "other", nil).URL} {
		parsed, err := url.Parse(text)
		require.NoError(t, err)
		urls = append(urls, parsed)
	}
	client := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	defer client.CloseIdleConnections()
	r := New(Config{
		URLs: urls, DownFor: time.Second, HTTP: client, Show: func(url string) string { return url },
		Logger: slog.New(slog.DiscardHandler),
	})
	defer r.Pause()

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	link := r.Choose(routing.Wish{}, nil)
	go func() { _ = get(ctx, link) }() // it ends with ctx
	<-began
	require.NoError(t, r.Confirm(ctx, link))
}

func get(ctx context.Context, link *Link) error {
	sent, err := http.NewRequestWithContext(ctx, http.MethodGet, link.Base+"/work", nil)
	if err != nil {
		return err
	}
	response, err := link.HTTP.Do(sent)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
