package kafka

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/api/kafka/leaderepoch"
	"waggle/api/kafka/memory"
	"waggle/feature"
	"waggle/feature/kafkatxn"
	"waggle/internal/lib/budget"
	"waggle/internal/lib/fairshare"
	"waggle/internal/lib/retry"
)

// Config is what a Server is made of.
type Config struct {
	// Env holds the data plane, the database, the logger and the metrics registry.
	Env feature.Env
	// Gate shares the broker between tenants and credentials. It may be nil.
	Gate *fairshare.Gate
	// ClusterID identifies the installation to clients.
	ClusterID string
	// Self is the advertised address of this listener. Its current ID is in Peers; see Server.ownID.
	Self Broker
	// Peers returns the live brokers that have a listener and are not draining, this one included. It must not block.
	// If it is nil or returns none, clients are sent to Self.
	Peers func() []Broker
	// Listed, unless nil, returns brokers that Metadata lists even if Peers does not have them. It must not block.
	Listed func() []Broker
	// AutoCreate lets Metadata requests create topics.
	AutoCreate bool
	// TLS, unless nil, is required of every connection.
	TLS *tls.Config
	// Verifier, unless nil, makes SASL mandatory and checks its tokens.
	Verifier *auth.Verifier
	// TenantClaim makes tokens select the tenant. Otherwise all clients use the default tenant.
	TenantClaim bool
	// Limits bound connections. The zero value selects the defaults.
	Limits Limits
	// Transactions bound transactions, with the same rule.
	Transactions kafkatxn.Limits
}

// Server is the Kafka listener of one broker.
type Server struct {
	config Config
	env    feature.Env
	log    *zap.Logger
	apis   map[int16]api
	// transactions also take part in Produce, ListOffsets and OffsetFetch.
	transactions *transactionHandlers
	epochs       *leaderepoch.Cache

	limits  Limits
	metrics *listenerMetrics
	logs    listenerLogs
	// budget is the memory for requests, and responseBudget that for the large responses that are being written.
	budget         *memory.Budget
	responseBudget *budget.Budget

	// accepting ends when the server drains.
	accepting     context.Context
	stopAccepting context.CancelFunc
	// connections waits for the accept loop and the open connections, and open counts the latter.
	connections sync.WaitGroup
	open        atomic.Int64

	// stop ends the context of every request and of background work.
	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start serves connections from listener until Shutdown or Close.
func Start(config Config, listener net.Listener) *Server {
	s, ctx := newServer(config)
	s.register(ctx)
	s.listen(ctx, listener)
	return s
}

// newServer returns a server without request types, and the context that ends when it stops.
func newServer(config Config) (*Server, context.Context) {
	ctx, stop := context.WithCancel(context.Background())
	s := &Server{config: config, env: config.Env, log: config.Env.Logger, stop: stop}
	s.accepting, s.stopAccepting = context.WithCancel(ctx)
	s.limits = config.Limits.withDefaults()
	s.budget = memory.NewBudget(s.limits.RequestBytes)
	s.responseBudget = budget.New(int64(s.limits.ResponseBytes))
	s.epochs = leaderepoch.NewCache(config.Env.DB)
	s.logs = newListenerLogs()
	return s, ctx
}

func (s *Server) listen(ctx context.Context, listener net.Listener) {
	s.metrics = s.newListenerMetrics()
	s.env.Registerer.MustRegister(s.metrics.collectors...)

	context.AfterFunc(s.accepting, func() { _ = listener.Close() })
	s.connections.Go(func() { s.accept(ctx, listener) })
}

// Drain stops accepting connections and requests, and ends long polls. Each connection closes once it has responded to
// the requests that it has read. Drain does not wait.
func (s *Server) Drain() { s.stopAccepting() }

// Shutdown drains, and waits for the connections to close. When ctx ends, it cancels their requests and returns.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	closed := make(chan struct{})
	go func() {
		defer close(closed)
		s.connections.Wait()
		s.Close()
	}()

	select {
	case <-closed:
		return nil
	case <-ctx.Done():
		s.stop()
		return fmt.Errorf("close %d Kafka connections: %w", s.open.Load(), ctx.Err())
	}
}

// Close closes the listener and its connections, cancels their requests and waits for them.
func (s *Server) Close() {
	s.stop()
	s.connections.Wait()
	s.running.Wait()

	for _, collector := range s.metrics.collectors {
		s.env.Registerer.Unregister(collector)
	}
}

func (s *Server) accept(ctx context.Context, listener net.Listener) {
	backoff := retry.Policy{Initial: 5 * time.Millisecond, Max: time.Second}.Start()
	for s.accepting.Err() == nil {
		socket, err := listener.Accept()
		if err == nil {
			backoff.Reset()
			s.admit(ctx, socket)
			continue
		}
		if s.accepting.Err() != nil {
			return
		}

		s.logs.accepts.Do(func() {
			s.log.Error("cannot accept Kafka connections; retrying", zap.String("code", "WG0905"), zap.Error(err))
		})
		_ = backoff.Wait(s.accepting) // the loop checks the context
	}
}

// admit serves a new connection, unless too many are open.
func (s *Server) admit(ctx context.Context, socket net.Conn) {
	if s.open.Load() >= int64(s.limits.Connections) {
		cause := closeFor(closedTooMany, "%d connections are open; add brokers", s.limits.Connections)
		s.reportClose(remoteHost(socket), cause)
		_ = socket.Close()
		return
	}

	s.open.Add(1)
	s.connections.Go(func() {
		defer s.open.Add(-1)
		s.serve(ctx, socket)
	})
}
