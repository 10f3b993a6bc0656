package discovery_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/feature/discovery"
	"waggle/internal/domain/discoverywire"
)

// member returns a ready broker. A higher number is a later start.
func member(number byte, url string) discovery.Member {
	return discovery.Member{ID: uuid.UUID{number}, URL: url, Ready: true}
}

func unready(m discovery.Member) discovery.Member {
	m.Ready = false
	return m
}

var a, b, c = member(1, "http://a"), member(2, "http://b"), member(3, "http://c")

// broker is a started service, and the view that it reads.
type broker struct {
	*discovery.Service
	peers    atomic.Pointer[[]discovery.Member]
	draining atomic.Bool
}

func start(self discovery.Member, changes ...func(*discovery.Config)) *broker {
	started := &broker{Service: discovery.New()}
	started.peers.Store(&[]discovery.Member{})
	config := discovery.Config{
		Self: self.ID, URL: self.URL, Cluster: uuid.Max, IDKey: []byte("key"), Draining: started.draining.Load,
		Peers: func() []discovery.Member { return *started.peers.Load() },
	}
	for _, change := range changes {
		change(&config)
	}
	started.Start(config)
	return started
}

func switchOff(config *discovery.Config) { config.Off = true }

func (s *broker) see(peers ...discovery.Member) {
	s.peers.Store(&peers)
	s.Refresh()
}

type tcpConn struct{ net.Conn }

func (tcpConn) LocalAddr() net.Addr  { return &net.TCPAddr{Port: 6632} }
func (tcpConn) RemoteAddr() net.Addr { return &net.TCPAddr{Port: 50000} }

// connect returns a request on a new connection to the listener.
func (s *broker) connect(header ...string) *http.Request {
	r := httptest.NewRequestWithContext(s.ConnContext(context.Background(), tcpConn{}), http.MethodGet, "/", nil)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	return r
}

func (s *broker) stamp(r *http.Request) http.Header {
	w := httptest.NewRecorder()
	s.Wrap(http.NotFoundHandler()).ServeHTTP(w, r)
	return w.Header()
}

func (s *broker) version() string { return s.stamp(s.connect()).Get(discoverywire.BrokersHeader) }

func (s *broker) prove(challenge string) string {
	header := http.Header{}
	s.Prove(s.connect(discoverywire.ChallengeHeader, challenge), header)
	return header.Get(discoverywire.ProofHeader)
}

func (s *broker) listed() (members []discovery.Member) {
	for _, entry := range s.List(s.connect()).Brokers {
		members = append(members, discovery.Member{ID: uuid.MustParse(entry.ID), URL: entry.URL, Ready: entry.Ready})
	}
	return members
}

func TestTheListHasOneBrokerForEachURL(t *testing.T) {
	t.Parallel()
	restarted := member(9, b.URL)
	for name, row := range map[string]struct{ peers, want []discovery.Member }{
		"in the order of the URLs":         {list(c, unready(b)), list(a, unready(b), c)},
		"without those that do not listen": {list(member(5, "")), list(a)},
		"this broker knows itself best":    {list(unready(a), member(9, a.URL)), list(a)},
		"a later start replaces another":   {list(b, restarted), list(a, restarted)},
		"unless only the earlier is ready": {list(unready(restarted), b), list(a, b)},
	} {
		s := start(a)
		s.see(row.peers...)
		require.Equal(t, row.want, s.listed(), name)
	}
}

func list(members ...discovery.Member) []discovery.Member { return members }

func TestTheVersionChangesExactlyWithTheList(t *testing.T) {
	t.Parallel()
	s := start(a)
	seen := map[string]bool{}
	for _, peers := range [][]discovery.Member{
		nil, list(b), list(unready(b)), list(member(9, b.URL)), list(member(2, "http://moved")), list(b, c),
	} {
		s.see(peers...)
		require.NotContains(t, seen, s.version(), peers)
		seen[s.version()] = true
	}

	other := start(c)
	other.see(b, a)
	require.Equal(t, s.version(), other.version())

	s.draining.Store(true)
	s.Refresh()
	require.NotContains(t, seen, s.version())
	require.Equal(t, list(unready(a), b, c), s.listed())
}

func TestTheListFollowsTheViewByItself(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(a)
		go func() { _ = s.Run(t.Context()) }()
		synctest.Wait()

		s.peers.Store(&[]discovery.Member{b})
		time.Sleep(250 * time.Millisecond)
		require.Equal(t, list(a, b), s.listed())
	})
}

func TestAListNamesTheConnectionAndHidesBrokersFromProxies(t *testing.T) {
	t.Parallel()
	s := start(a)
	for _, header := range []string{"Forwarded", "Via", "X-Forwarded-For"} {
		got := s.List(s.connect(header, ""))
		want := &discoverywire.List{
			Self: a.ID.String(), Port: 6632, ClientPort: 50000, Challenge: got.Challenge,
			Brokers: []discoverywire.Broker{},
		}
		require.Equal(t, want, got, header)
	}
	require.NotEqual(t, s.List(s.connect()).Challenge, s.List(s.connect()).Challenge)
}

func TestOnlyTheListedBrokerHasItsProof(t *testing.T) {
	t.Parallel()
	s := start(a)
	s.see(b)
	got := s.List(s.connect())
	proof := got.Brokers[1].Proof
	require.Equal(t, proof, start(b).prove(got.Challenge))

	for name, other := range map[string]string{
		"challenge": start(b).prove(got.Challenge + "x"),
		"URL":       s.prove(got.Challenge),
		"prefix":    start(member(2, "http://")).prove("b" + got.Challenge),
		"cluster":   start(b, func(c *discovery.Config) { c.Cluster = uuid.Nil }).prove(got.Challenge),
		"key":       start(b, func(c *discovery.Config) { c.IDKey = []byte("other") }).prove(got.Challenge),
	} {
		require.NotEmpty(t, other, name)
		require.NotEqual(t, proof, other, name)
	}

	require.Empty(t, s.prove(""))
	require.NotEmpty(t, s.prove(strings.Repeat("x", discoverywire.MaxChallenge)))
	require.Empty(t, s.prove(strings.Repeat("x", discoverywire.MaxChallenge+1)))
}

// Brokers of different releases compute each other's proofs.
func TestProofsNeverChange(t *testing.T) {
	t.Parallel()
	require.Equal(t, "f3d308cb472e857adf9fffced98dec14786743feb1f9b432e710760742390ca8", start(a).prove("c"))
}

func TestSomeRequestsGetNoDiscovery(t *testing.T) {
	t.Parallel()
	off, starting, on := start(a, switchOff), &broker{Service: discovery.New()}, start(a)
	starting.Refresh()

	for name, row := range map[string]struct {
		broker  *broker
		request *http.Request
	}{
		"switched off":      {off, off.connect()},
		"not started":       {starting, starting.connect()},
		"on another server": {on, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)},
		"without a service": {&broker{}, on.connect()},
	} {
		row.request.Header.Set(discoverywire.ChallengeHeader, "c")
		header := row.broker.stamp(row.request)
		row.broker.Prove(row.request, header)

		require.NotContains(t, fmt.Sprint(header), "Waggle", name)
		require.Nil(t, row.broker.List(row.request), name)
	}
}

// connections are requests, each on a connection of its own.
type connections struct {
	*broker
	requests []*http.Request
}

const manyConnections = 200

func (s *broker) connectMany() connections {
	opened := connections{broker: s}
	for range manyConnections {
		opened.requests = append(opened.requests, s.connect())
	}
	return opened
}

func (c connections) closing() (count int) {
	for _, r := range c.requests {
		if c.stamp(r).Get("Connection") == "close" {
			count++
		}
	}
	return count
}

func TestOlderConnectionsAreClosedGraduallyAfterAJoin(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, s := range []*broker{start(a), start(a, switchOff)} {
			older := s.connectMany()
			time.Sleep(time.Hour)
			s.see(b)
			newer := s.connectMany()

			time.Sleep(5*time.Second - 1)
			require.Zero(t, older.closing())
			time.Sleep(12 * time.Second)
			require.Positive(t, older.closing())
			require.Less(t, older.closing(), manyConnections)
			time.Sleep(13*time.Second + 1)
			require.Equal(t, manyConnections, older.closing())

			time.Sleep(time.Hour)
			require.Zero(t, newer.closing())
		}
	})
}

func TestFurtherJoinsPutOffNoClosing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(a)
		older := s.connectMany()
		for number := range byte(30) {
			s.see(member(10+number, b.URL))
			time.Sleep(time.Second)
		}
		require.Equal(t, manyConnections, older.closing())
	})
}

func TestOnlyAPeerThatBecomesReadyClosesConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := start(a, func(config *discovery.Config) { config.Earlier = []uuid.UUID{a.ID, b.ID} })
		for _, step := range []struct {
			name   string
			peers  []discovery.Member
			closes bool
		}{
			{"a broker that was there first is heard", list(b), false},
			{"nothing changes", list(b), false},
			{"a broker without a listener joins", list(b, member(7, "")), false},
			{"a peer goes silent", list(unready(b)), false},
			{"it returns", list(b), true},
			{"one joins that is not ready", list(b, unready(c)), false},
			{"it becomes ready", list(b, c), true},
			{"one leaves", list(c), false},
			{"it restarts", list(member(9, b.URL), c), true},
		} {
			opened := s.connectMany()
			s.see(step.peers...)
			time.Sleep(time.Minute)
			require.Equal(t, step.closes, opened.closing() > 0, step.name)
		}
	})
}
