package discovery

import (
	"context"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
)

// A connection is closed between these two times after the first join that follows its opening.
const (
	earliestClose = 5 * time.Second
	latestClose   = 30 * time.Second
)

// join is the moment at which a peer becomes ready.
type join struct {
	// at is nil while it has not happened.
	at atomic.Pointer[time.Time]
}

func (j *join) happen() { j.at.Store(new(time.Now())) }

// connection is a connection to the broker's listener.
type connection struct {
	net.Conn
	nextJoin *join
	delay    time.Duration
}

type connectionKey struct{}

// ConnContext is for the http.Server of the broker's listener.
func (s *Service) ConnContext(ctx context.Context, conn net.Conn) context.Context {
	delay := earliestClose + rand.N(latestClose-earliestClose)
	return context.WithValue(ctx, connectionKey{}, &connection{Conn: conn, nextJoin: s.nextJoin.Load(), delay: delay})
}

// connectionOf returns nil for a request that has not come through the listener.
func connectionOf(ctx context.Context) *connection {
	conn, _ := ctx.Value(connectionKey{}).(*connection)
	return conn
}

// isDue reports whether the next response should be the last.
func (c *connection) isDue() bool {
	joined := c.nextJoin.at.Load()
	return joined != nil && time.Since(*joined) >= c.delay
}

func portOf(address net.Addr) int {
	if tcp, ok := address.(*net.TCPAddr); ok {
		return tcp.Port
	}
	return 0
}

// joinDetector finds the peers that become ready.
type joinDetector struct {
	self uuid.UUID
	// ready has the brokers that were ready in the last list.
	ready map[uuid.UUID]bool
	// earlier has those that started before this one, until they are first seen ready.
	earlier map[uuid.UUID]bool
}

func newJoinDetector(self uuid.UUID, earlier []uuid.UUID) joinDetector {
	d := joinDetector{self: self, earlier: map[uuid.UUID]bool{}}
	for _, id := range earlier {
		d.earlier[id] = true
	}
	return d
}

// observe takes each list, and reports whether a peer has joined or become ready again since the last.
func (d *joinDetector) observe(members []Member) (joined bool) {
	ready := make(map[uuid.UUID]bool, len(members))
	for _, member := range members {
		if !member.Ready || member.ID == d.self {
			continue
		}
		if !d.ready[member.ID] && !d.earlier[member.ID] {
			joined = true
		}
		ready[member.ID] = true
		delete(d.earlier, member.ID)
	}

	d.ready = ready
	return joined
}
