package pgconnect

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"waggle/internal/lib/rawsocket"
)

// ErrSilent means that the server has stopped responding, although it has closed and refused no connection.
var ErrSilent = errors.New(
	"the database server does not respond; check that it is running and that the network reaches it",
)

// address is what pgx dials: an IP address and port, or the path of a Unix socket.
type address struct{ network, name string }

// endpoint holds the sockets that lead to one address.
type endpoint struct {
	address address
	waiting atomic.Int32 // reads and writes in progress
	heard   atomic.Bool  // data has arrived since the last tick

	// The watchdog's mutex guards what follows.
	sockets map[*socket]struct{}
	// quietTicks counts the consecutive ticks at which a socket was waiting and no data had arrived.
	quietTicks int
	// endHandshake cancels the handshake in progress. It is nil if there is none.
	endHandshake context.CancelFunc
	pinging      bool
	silent       bool
	// wanted records that a dial was refused since the last trial connection.
	wanted bool
}

// socket is a connection that reports its activity to its endpoint.
type socket struct {
	net.Conn
	watchdog *watchdog
	endpoint *endpoint
	aborted  atomic.Bool
	// pooled is set once the connection is set up. Earlier data is no sign of life: a pooler handles logins by itself.
	pooled atomic.Bool
}

// socketOf returns the socket of a pooled connection.
func socketOf(conn *pgx.Conn) *socket {
	transport := conn.PgConn().Conn()
	if encrypted, ok := transport.(*tls.Conn); ok {
		transport = encrypted.NetConn()
	}
	return transport.(*socket)
}

// watch returns a dial function whose connections are monitored, and which refuses silent addresses.
func (w *watchdog) watch(dial pgconn.DialFunc) pgconn.DialFunc {
	return func(ctx context.Context, network, name string) (net.Conn, error) {
		to := address{network, name}
		if w.refuses(to) {
			return nil, ErrSilent
		}

		conn, err := dial(ctx, network, name)
		if err != nil {
			return nil, err
		}
		return w.register(to, rawsocket.Conn(conn))
	}
}

func (w *watchdog) refuses(to address) bool {
	w.mu.Lock()
	defer w.mu.Unlock()

	e := w.endpoints[to]
	if e == nil || !e.silent {
		return w.pause > 0
	}
	e.wanted = true
	return true
}

func (w *watchdog) register(to address, conn net.Conn) (net.Conn, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	e := w.endpoints[to]
	if e == nil {
		e = &endpoint{address: to, sockets: map[*socket]struct{}{}}
		w.endpoints[to] = e
	}
	if e.silent { // it became so during the dial
		_ = conn.Close()
		return nil, ErrSilent
	}

	s := &socket{Conn: conn, watchdog: w, endpoint: e}
	e.sockets[s] = struct{}{}
	return s, nil
}

// Read implements net.Conn.
func (s *socket) Read(buffer []byte) (int, error) {
	s.endpoint.waiting.Add(1)
	n, err := s.Conn.Read(buffer)
	s.endpoint.waiting.Add(-1)

	if n > 0 && s.pooled.Load() {
		s.endpoint.heard.Store(true)
	}
	return n, s.explain("read", err)
}

// Write implements net.Conn. A completed write is no sign of life: the kernel of a frozen server accepts data.
func (s *socket) Write(data []byte) (int, error) {
	s.endpoint.waiting.Add(1)
	n, err := s.Conn.Write(data)
	s.endpoint.waiting.Add(-1)

	return n, s.explain("write", err)
}

// Close implements net.Conn.
func (s *socket) Close() error {
	s.watchdog.mu.Lock()
	delete(s.endpoint.sockets, s)
	s.watchdog.mu.Unlock()

	return s.Conn.Close()
}

// abort fails the pending and all later reads and writes.
func (s *socket) abort() {
	s.aborted.Store(true)
	_ = s.Conn.Close() // an error means that it is closed already
}

// explain replaces the error of an aborted socket. It remains a network error, so callers treat it as a lost
// connection.
func (s *socket) explain(operation string, err error) error {
	if err == nil || !s.aborted.Load() {
		return err
	}
	return &net.OpError{Op: operation, Net: s.endpoint.address.network, Addr: s.RemoteAddr(), Err: ErrSilent}
}
