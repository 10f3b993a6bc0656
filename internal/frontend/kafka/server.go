package kafka

import (
	"context"
	"crypto/tls"
	"net"
	"sync"

	"go.uber.org/zap"

	"waggle/api/auth"
	"waggle/internal/feature"
)

// Step is the migration that the listener needs.
const Step = 18

// Config is what a Server is made of.
type Config struct {
	// Env holds the data plane, the database, the logger and the metrics registry.
	Env feature.Env
	// ClusterID identifies the installation to clients.
	ClusterID string
	// Self is the advertised address of this listener.
	Self Broker
	// Peers returns the live brokers that have a listener and are not draining, this one included. It must not block.
	// If it is nil or returns none, clients are sent to Self.
	Peers func() []Broker
	// AutoCreate lets Metadata requests create topics.
	AutoCreate bool
	// TLS, unless nil, is required of every connection.
	TLS *tls.Config
	// Verifier, unless nil, makes SASL mandatory and checks its tokens.
	Verifier *auth.Verifier
	// TenantClaim makes tokens select the tenant. Otherwise all clients use the default tenant.
	TenantClaim bool
}

// Server is the Kafka listener of one broker.
type Server struct {
	config Config
	env    feature.Env
	log    *zap.Logger
	apis   map[int16]api

	// stop ends the context of every request and of background work.
	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start serves connections from listener until Close.
func Start(config Config, listener net.Listener) *Server {
	ctx, stop := context.WithCancel(context.Background())
	s := &Server{config: config, env: config.Env, log: config.Env.Logger, stop: stop}
	s.register(ctx)

	context.AfterFunc(ctx, func() { _ = listener.Close() })
	s.running.Go(func() { s.accept(ctx, listener) })
	return s
}

// Drain stops accepting connections and requests. It does not wait.
func (s *Server) Drain() { s.stop() }

// Shutdown drains and waits for started requests.
func (s *Server) Shutdown(context.Context) error {
	s.Close()
	return nil
}

// Close closes the listener and its connections, and waits for their requests.
func (s *Server) Close() {
	s.stop()
	s.running.Wait()
}

func (s *Server) accept(ctx context.Context, listener net.Listener) {
	for {
		socket, err := listener.Accept()
		if err != nil {
			return
		}
		s.running.Go(func() { s.serve(ctx, socket) })
	}
}
