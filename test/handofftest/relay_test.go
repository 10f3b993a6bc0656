package handofftest_test

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
)

// relay listens on a broker's advertised mesh address. It can drop datagrams, which carry the wakes. TCP always passes,
// so the brokers stay members of the mesh.
type relay struct {
	address, target string
	lossPercent     atomic.Int32
	running         sync.WaitGroup
}

func newRelay(t *testing.T) *relay {
	r := &relay{address: testkit.FreeAddress(t), target: testkit.FreeAddress(t)}
	t.Cleanup(r.running.Wait)

	target, err := net.ResolveUDPAddr("udp", r.target)
	require.NoError(t, err)

	socket, err := net.ListenPacket("udp", r.address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = socket.Close() })

	listener, err := net.Listen("tcp", r.address)
	require.NoError(t, err)
	t.Cleanup(func() { _ = listener.Close() })

	r.running.Go(func() { r.forwardDatagrams(socket, target) })
	r.running.Go(func() { r.accept(t.Context(), listener) })
	return r
}

func (r *relay) forwardDatagrams(socket net.PacketConn, target net.Addr) {
	buffer := make([]byte, 64<<10)
	for {
		n, _, err := socket.ReadFrom(buffer)
		if err != nil {
			return
		}
		if rand.Int32N(100) >= r.lossPercent.Load() {
			_, _ = socket.WriteTo(buffer[:n], target) // the broker may be down
		}
	}
}

func (r *relay) accept(ctx context.Context, listener net.Listener) {
	for {
		peer, err := listener.Accept()
		if err != nil {
			return
		}
		r.running.Go(func() { r.forwardStream(ctx, peer) })
	}
}

// forwardStream copies both ways until either side closes its connection.
func (r *relay) forwardStream(ctx context.Context, peer net.Conn) {
	defer func() { _ = peer.Close() }()

	var dialer net.Dialer
	broker, err := dialer.DialContext(ctx, "tcp", r.target)
	if err != nil {
		return
	}

	r.running.Go(func() {
		_, _ = io.Copy(broker, peer)
		_ = broker.Close()
	})
	_, _ = io.Copy(peer, broker)
}
