package discovery

import (
	"context"
	"crypto/rand"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"waggle/internal/domain/discoverywire"
	"waggle/internal/lib/chans"
)

// refreshEvery bounds the age of the list.
const refreshEvery = 200 * time.Millisecond

// proxyHeaders show that a request has passed a proxy.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For"}

// Config is what a Service needs when it starts.
type Config struct {
	// Self is this broker's start ID, and URL its advertised address.
	Self uuid.UUID
	URL  string
	// Cluster and IDKey are those of the installation.
	Cluster uuid.UUID
	IDKey   []byte
	// Off leaves only the spreading of connections.
	Off bool
	// Peers returns the brokers that have neither left nor died. It must not block. An entry for Self is ignored.
	Peers func() []Member
	// Earlier has the brokers that were registered when this one started. Hearing of them is no join.
	Earlier []uuid.UUID
	// Draining reports whether this broker is stopping.
	Draining func() bool
}

// Service is one broker's side of discovery. It is safe for concurrent use. For Stamp, List and Prove, a nil
// Service is one with discovery off.
type Service struct {
	// list is nil before Start, and with discovery off.
	list atomic.Pointer[list]
	// nextJoin is shared by the connections that have been opened since the last join.
	nextJoin atomic.Pointer[join]

	mu     sync.Mutex // guards what follows
	config *Config    // nil before Start
	prover *prover
	joins  joinDetector
}

// New returns a service that only notes connections until Start, because the listener opens before the database.
func New() *Service {
	s := &Service{}
	s.nextJoin.Store(&join{})
	return s
}

// Start reads the first list. It is called once, before Run.
func (s *Service) Start(config Config) {
	s.mu.Lock()
	s.config = &config
	s.prover = newProver(config.IDKey, config.Cluster)
	s.joins = newJoinDetector(config.Self, config.Earlier)
	s.mu.Unlock()

	s.Refresh()
}

// Run keeps the list current until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for range chans.Ticks(ctx.Done(), refreshEvery) {
		s.Refresh()
	}
	return nil
}

// Refresh brings the list up to date at once.
func (s *Service) Refresh() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.config == nil {
		return
	}

	self := Member{ID: s.config.Self, URL: s.config.URL, Ready: !s.config.Draining()}
	members := listed(self, s.config.Peers())
	if s.joins.observe(members) {
		s.nextJoin.Swap(&join{}).happen()
	}

	current := s.list.Load()
	if s.config.Off || current != nil && slices.Equal(current.members, members) {
		return
	}
	s.list.Store(&list{self: self, members: members, version: []string{versionOf(members)}, prover: s.prover})
}

// Stamp adds to the headers of a response the version of the list, and closes its connection if that is due. ctx is the
// request's.
func (s *Service) Stamp(ctx context.Context, header http.Header) {
	conn := connectionOf(ctx)
	if s == nil || conn == nil {
		return
	}

	if current := s.list.Load(); current != nil {
		header[discoverywire.BrokersHeader] = current.version
	}
	if conn.isDue() {
		header.Set("Connection", "close")
	}
}

// Wrap stamps the responses of a handler before it runs. A handler that may wait should call Stamp again.
func (s *Service) Wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.Stamp(r.Context(), w.Header())
		next.ServeHTTP(w, r)
	})
}

// List returns the brokers with a new challenge, or nil if the request gets no discovery.
func (s *Service) List(r *http.Request) *discoverywire.List {
	current, conn := s.listFor(r)
	if current == nil {
		return nil
	}

	response := &discoverywire.List{
		Self: current.self.ID.String(), Port: portOf(conn.LocalAddr()), ClientPort: portOf(conn.RemoteAddr()),
		Challenge: rand.Text(), Brokers: []discoverywire.Broker{},
	}
	if slices.ContainsFunc(proxyHeaders, func(name string) bool { return r.Header[name] != nil }) {
		return response
	}

	for _, member := range current.members {
		response.Brokers = append(response.Brokers, discoverywire.Broker{
			ID: member.ID.String(), URL: member.URL, Ready: member.Ready,
			Proof: current.prover.prove(member.URL, response.Challenge),
		})
	}
	return response
}

// Prove adds this broker's ID and proof to the headers of the response, if the request has a challenge.
func (s *Service) Prove(r *http.Request, header http.Header) {
	current, _ := s.listFor(r)
	challenge := r.Header.Get(discoverywire.ChallengeHeader)
	if current == nil || challenge == "" || len(challenge) > discoverywire.MaxChallenge {
		return
	}

	header.Set(discoverywire.BrokerHeader, current.self.ID.String())
	header.Set(discoverywire.ProofHeader, current.prover.prove(current.self.URL, challenge))
}

// listFor returns no list for a request that gets no discovery.
func (s *Service) listFor(r *http.Request) (*list, *connection) {
	conn := connectionOf(r.Context())
	if s == nil || conn == nil {
		return nil, nil
	}
	return s.list.Load(), conn
}
