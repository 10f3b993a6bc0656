package node

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"go.uber.org/zap"

	"waggle/api/frontend"
	"waggle/internal/lib/rawsocket"
)

// wireProtocol is what differs between the listeners of Kafka and SQS.
type wireProtocol interface {
	// serve starts the protocol on a listener. After an error, the caller closes the listener.
	serve(ctx context.Context, listener net.Listener) (frontend.Server, error)
	// run does the protocol's background work from when its listener is open until ctx ends.
	run(ctx context.Context) error
}

// frontendListener is the listener of one protocol.
type frontendListener struct {
	node     *Node
	protocol wireProtocol
	// name is the prefix of the protocol's flags.
	name    string
	address string

	mu     sync.Mutex      // guards server
	server frontend.Server // nil until the listener is open
}

// startFrontends opens the configured listeners.
func (n *Node) startFrontends(ctx context.Context) error {
	if n.config.Kafka.Listen != "" {
		n.frontends = append(n.frontends, n.kafkaListener())
	}
	if n.config.SQS.Listen != "" {
		listener, err := n.sqsListener()
		if err != nil {
			return err
		}
		n.frontends = append(n.frontends, listener)
	}
	n.parts.undo("front ends", n.shutdownFrontends)

	for _, l := range n.frontends {
		if err := l.start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// drainFrontends lets their requests finish while the HTTP server shuts down.
func (n *Node) drainFrontends() {
	for _, l := range n.frontends {
		if server := l.current(); server != nil {
			server.Drain()
		}
	}
}

// shutdownFrontends waits for their requests. Together they leave half of the stop budget to the parts that follow.
func (n *Node) shutdownFrontends(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stopPatience/2)
	defer cancel()

	// After a failed start, nothing has drained them yet.
	n.drainFrontends()

	var errs []error
	for _, l := range n.frontends {
		if server := l.current(); server != nil {
			errs = append(errs, server.Shutdown(ctx))
		}
	}
	return errors.Join(errs...)
}

// frontendHost returns what all front ends share.
func (n *Node) frontendHost(logger *zap.Logger) frontend.Host {
	host := frontend.Host{
		Env:         n.featureEnv(),
		Gate:        n.features.Load().gate,
		Timers:      n.features.Load().timers,
		ClusterID:   n.installation.ClusterID.String(),
		Verifier:    n.verifier,
		TenantClaim: n.config.JWT.TenantClaim != "",
		BudgetBytes: n.memory.frontend,
	}
	host.Env.Logger = logger

	if n.certificate != nil {
		host.TLS = n.certificate.forListener()
		host.TLS.NextProtos = nil
	}
	return host
}

func (l *frontendListener) start(ctx context.Context) error {
	if err := l.open(ctx); err != nil {
		return err
	}

	running := l.node.parts.start(l.name, l.protocol.run)
	l.node.parts.undo(l.name, running.stop)
	return nil
}

func (l *frontendListener) listen() (net.Listener, error) {
	listener, err := net.Listen("tcp", l.address)
	if errors.Is(err, syscall.EADDRINUSE) {
		err = errors.New("address already in use")
	}
	if err != nil {
		return nil, &AddressError{Flag: l.name + "-listen", Address: l.address, Cause: err}
	}
	return rawsocket.Listener(listener), nil
}

func (l *frontendListener) open(ctx context.Context) error {
	listener, err := l.listen()
	if err != nil {
		return err
	}

	server, err := l.protocol.serve(ctx, listener)
	if err != nil {
		return errors.Join(err, listener.Close())
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.server = server
	return nil
}

// current returns nil unless the listener is open.
func (l *frontendListener) current() frontend.Server {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.server
}
