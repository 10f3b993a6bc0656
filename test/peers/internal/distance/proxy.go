// Package distance puts a PostgreSQL server across a network: a TCP proxy delays both directions, and counts what the
// clients ask. Clients must not use TLS.
package distance

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// maxPieces bounds the reads that one direction of a connection holds back.
const maxPieces = 256

// Counts is what clients have sent.
type Counts struct {
	// Trips counts the times that a client has sent something after the server had.
	Trips int64
	// Statements counts executions in the extended protocol, and simple queries.
	Statements int64
}

// Minus returns what was sent since an earlier reading.
func (c Counts) Minus(earlier Counts) Counts {
	return Counts{Trips: c.Trips - earlier.Trips, Statements: c.Statements - earlier.Statements}
}

// Proxy listens on the loopback interface. It is safe for concurrent use.
type Proxy struct {
	listener net.Listener
	server   string
	delay    time.Duration

	trips, statements atomic.Int64
}

// Start returns a proxy to the server's address, which delays each direction by at least delay.
func Start(server string, delay time.Duration) (*Proxy, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}

	p := &Proxy{listener: listener, server: server, delay: delay}
	go p.accept()
	return p, nil
}

// Address is the host and port for clients.
func (p *Proxy) Address() string { return p.listener.Addr().String() }

// Counts returns the totals so far.
func (p *Proxy) Counts() Counts {
	return Counts{Trips: p.trips.Load(), Statements: p.statements.Load()}
}

// Close stops accepting connections. Open ones last until either side closes them.
func (p *Proxy) Close() { _ = p.listener.Close() }

func (p *Proxy) accept() {
	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		go p.serve(client)
	}
}

func (p *Proxy) serve(client net.Conn) {
	server, err := net.Dial("tcp", p.server)
	if err != nil {
		_ = client.Close()
		return
	}

	var answered atomic.Bool
	var messages scanner
	var directions sync.WaitGroup
	directions.Go(func() {
		p.forward(client, server, func(data []byte) {
			if answered.Swap(false) {
				p.trips.Add(1)
			}
			p.statements.Add(messages.countStatements(data))
		})
	})
	p.forward(server, client, func([]byte) { answered.Store(true) })
	directions.Wait()
}

// piece is what was read at once.
type piece struct {
	data []byte
	due  time.Time
}

// forward copies until either side fails, and then closes both. The delay holds bytes back without slowing them down.
func (p *Proxy) forward(from, to net.Conn, observe func([]byte)) {
	pieces := make(chan piece, maxPieces)
	go func() {
		defer close(pieces)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			observe(buffer[:n])
			pieces <- piece{data: slices.Clone(buffer[:n]), due: time.Now().Add(p.delay)}
		}
	}()

	for next := range pieces {
		time.Sleep(time.Until(next.due))
		if _, err := to.Write(next.data); err != nil {
			_ = from.Close() // this ends the reader, and so the loop
		}
	}
	_ = from.Close()
	_ = to.Close()
}
