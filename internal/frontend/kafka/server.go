package kafka

import (
	"context"
	"net"
	"sync"

	"go.uber.org/zap"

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
