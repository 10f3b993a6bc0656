package testkit

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Relay forwards UDP and TCP from the mesh address that a broker advertises to the one on which it listens, so that a
// test can disturb what the broker receives.
type Relay struct {
	target  string
	packets *net.UDPConn
	streams net.Listener
	running sync.WaitGroup

	mu    sync.Mutex // guards what follows
	apart bool
	loss  float64
	open  map[net.Conn]struct{}
}

// StartRelay returns a relay, and the settings of the broker behind it.
func StartRelay(t testing.TB) (*Relay, []string) {
	t.Helper()
	r := &Relay{target: FreeAddress(t), open: map[net.Conn]struct{}{}}
	address := FreeAddress(t)
	at, err := net.ResolveUDPAddr("udp", address)
	require.NoError(t, err)
	r.packets, err = net.ListenUDP("udp", at)
	require.NoError(t, err)
	r.streams, err = net.Listen("tcp", address)
	require.NoError(t, err)
	r.running.Go(r.forwardPackets)
	r.running.Go(r.forwardStreams)
	t.Cleanup(func() {
		_ = r.packets.Close()
		_ = r.streams.Close()
		r.Cut(true)
		r.running.Wait()
	})
	return r, []string{"WAGGLE_MESH_LISTEN=" + r.target, "WAGGLE_MESH_ADVERTISE=" + address}
}

// Cut lets nothing through any more, or lets everything through again.
func (r *Relay) Cut(apart bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.apart = apart
	if apart {
		for conn := range r.open {
			_ = conn.Close()
		}
	}
}

// Lose drops this share of the datagrams from now on.
func (r *Relay) Lose(share float64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loss = share
}

func (r *Relay) dropsDatagram() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.apart || rand.Float64() < r.loss
}

func (r *Relay) forwardPackets() {
	target, err := net.ResolveUDPAddr("udp", r.target)
	if err != nil {
		return
	}
	buffer := make([]byte, 64<<10)
	for {
		n, _, err := r.packets.ReadFromUDP(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil && !r.dropsDatagram() {
			_, _ = r.packets.WriteToUDP(buffer[:n], target) // as lossy as any network
		}
	}
}

func (r *Relay) forwardStreams() {
	for {
		client, err := r.streams.Accept()
		if err != nil {
			return
		}
		r.running.Go(func() {
			defer r.drop(client)
			server, err := net.DialTimeout("tcp", r.target, Timeout)
			if err != nil {
				return
			}
			defer r.drop(server)
			if !r.keep(client) || !r.keep(server) {
				return
			}
			done := make(chan struct{})
			go func() {
				defer close(done)
				_, _ = io.Copy(server, client)
				r.drop(server)
			}()
			_, _ = io.Copy(client, server)
			r.drop(client)
			<-done
		})
	}
}

func (r *Relay) keep(conn net.Conn) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.open[conn] = struct{}{}
	return !r.apart
}

func (r *Relay) drop(conn net.Conn) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.open, conn)
	_ = conn.Close()
}
