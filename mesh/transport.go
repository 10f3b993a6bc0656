package mesh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"

	"waggle/internal/lib/retry"
)

const (
	maxDatagram = 64 << 10
	// receiveBuffer is what the kernel is asked to hold of datagrams that have not been read.
	receiveBuffer = 2 << 20
	// socketPause follows an error of a listening socket, such as a lack of file descriptors.
	socketPause = 50 * time.Millisecond
)

// sockets is the library's way to the network. Its own transport allocates 64 KiB for each datagram, and lets dials and
// reads run into their timeouts after a shutdown.
type sockets struct {
	tcp     *net.TCPListener
	udp     *net.UDPConn
	logger  *log.Logger
	cancel  context.CancelFunc
	dialing context.Context
	streams chan net.Conn
	packets chan *memberlist.Packet
	ended   sync.WaitGroup

	mu   sync.Mutex // guards open and shut
	open map[*trackedConn]struct{}
	shut bool
}

var _ memberlist.NodeAwareTransport = (*sockets)(nil)

// listen binds TCP and UDP to the same port.
func listen(host string, port int, logger *log.Logger) (*sockets, error) {
	s := &sockets{
		logger: logger, streams: make(chan net.Conn), packets: make(chan *memberlist.Packet),
		open: make(map[*trackedConn]struct{}),
	}
	tries := 1
	if port == 0 {
		// The kernel chooses a port that is free for TCP; it may be taken for UDP.
		tries = 20
	}
	var err error
	for range tries {
		if err = s.bind(net.ParseIP(host), port); err == nil {
			break
		}
	}
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%w: %s", ErrAddressInUse, net.JoinHostPort(host, fmt.Sprint(port)))
	}
	if err != nil {
		return nil, fmt.Errorf("open mesh listener: %w", err)
	}

	s.dialing, s.cancel = context.WithCancel(context.Background())
	s.ended.Go(s.accept)
	s.ended.Go(s.receive)
	return s, nil
}

func (s *sockets) bind(ip net.IP, port int) (err error) {
	s.tcp, err = net.ListenTCP("tcp", &net.TCPAddr{IP: ip, Port: port})
	if err != nil {
		return err
	}

	s.udp, err = net.ListenUDP("udp", &net.UDPAddr{IP: ip, Port: s.port()})
	if err != nil {
		return errors.Join(err, s.tcp.Close())
	}
	_ = s.udp.SetReadBuffer(receiveBuffer) // a system that refuses keeps its default
	return nil
}

func (s *sockets) port() int { return s.tcp.Addr().(*net.TCPAddr).Port }

// accept keeps track of the connections that come in.
func (s *sockets) accept() {
	for s.dialing.Err() == nil {
		conn, err := s.tcp.Accept()
		if err != nil {
			s.pause(err)
			continue
		}

		select {
		case s.streams <- s.track(conn):
		case <-s.dialing.Done():
		}
	}
}

func (s *sockets) receive() {
	buffer := make([]byte, maxDatagram)
	for s.dialing.Err() == nil {
		n, from, err := s.udp.ReadFrom(buffer)
		if err != nil {
			s.pause(err)
			continue
		}
		if n == 0 {
			continue
		}

		select {
		case s.packets <- &memberlist.Packet{Buf: bytes.Clone(buffer[:n]), From: from, Timestamp: time.Now()}:
		case <-s.dialing.Done():
		}
	}
}

// pause logs an error that is not due to the shutdown.
func (s *sockets) pause(err error) {
	if retry.Sleep(s.dialing, socketPause) == nil {
		s.logger.Printf("[ERR] memberlist: %v", err)
	}
}

// FinalAdvertiseAddr returns the configured address, which the mesh has always resolved.
func (s *sockets) FinalAdvertiseAddr(ip string, port int) (net.IP, int, error) {
	address, err := netip.ParseAddr(ip)
	if err != nil {
		return nil, 0, fmt.Errorf("parse the advertised address: %w", err)
	}
	return address.Unmap().AsSlice(), port, nil
}

// WriteTo sends a datagram to host:port.
func (s *sockets) WriteTo(data []byte, address string) (time.Time, error) {
	to, err := net.ResolveUDPAddr("udp", address)
	if err == nil {
		_, err = s.udp.WriteToUDP(data, to)
	}
	return time.Now(), err
}

// WriteToAddress sends a datagram to a node.
func (s *sockets) WriteToAddress(data []byte, address memberlist.Address) (time.Time, error) {
	return s.WriteTo(data, address.Addr)
}

// PacketCh is where the library takes incoming datagrams from.
func (s *sockets) PacketCh() <-chan *memberlist.Packet { return s.packets }

// StreamCh is where the library takes incoming connections from.
func (s *sockets) StreamCh() <-chan net.Conn { return s.streams }

// DialTimeout opens a connection to host:port.
func (s *sockets) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return s.DialAddressTimeout(memberlist.Address{Addr: address}, timeout)
}

// DialAddressTimeout opens a connection to a node.
func (s *sockets) DialAddressTimeout(address memberlist.Address, timeout time.Duration) (net.Conn, error) {
	dialer := net.Dialer{Timeout: timeout}
	conn, err := dialer.DialContext(s.dialing, "tcp", address.Addr)
	if err != nil {
		// Unwrapped: the library looks at the type to tell a refused connection from a fault of its own.
		return nil, err
	}
	return s.track(conn), nil
}

// Shutdown closes the listeners and every connection.
func (s *sockets) Shutdown() error {
	s.cancel()
	_ = s.tcp.Close() // an error means that it is closed already
	_ = s.udp.Close()
	s.ended.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.shut = true
	for conn := range s.open {
		_ = conn.Conn.Close()
	}
	return nil
}

func (s *sockets) track(conn net.Conn) *trackedConn {
	t := &trackedConn{Conn: conn, owner: s}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.shut {
		_ = conn.Close()
		return t
	}
	s.open[t] = struct{}{}
	return t
}

type trackedConn struct {
	net.Conn
	owner *sockets
}

// Close closes the connection and forgets it.
func (t *trackedConn) Close() error {
	t.owner.mu.Lock()
	delete(t.owner.open, t)
	t.owner.mu.Unlock()
	return t.Conn.Close()
}
