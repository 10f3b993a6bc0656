package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"waggle/internal/lib/retry"
	"waggle/internal/storage/connshare"
	"waggle/pg"
	pgcluster "waggle/pg/cluster"
)

const (
	defaultPool = 16
	// roomTimeout bounds a starting broker's wait for its peers to give up connections.
	roomTimeout = 20 * time.Second
)

var roomRetry = retry.Policy{Initial: 10 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: 0.5}

// connections is a broker's part in dividing the server's connections.
type connections struct {
	divider *connshare.Divider
	// fixed is what peers count for this broker, or zero if it takes a share.
	fixed int
	// waitsForRoom is set only during the first registration.
	waitsForRoom bool
	// peers is the last reading of the registry.
	peers atomic.Pointer[[]pgcluster.Broker]
}

// planConnections decides whether this broker takes a share.
func (n *Node) planConnections(ctx context.Context) error {
	pooled, err := n.db.BehindPooler(ctx)
	if err != nil {
		return &DatabaseError{err}
	}

	divider := connshare.NewDivider(n.db, n.logger)
	n.connections = connections{divider: divider, fixed: n.config.fixedConnections(pooled)}
	n.registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "waggle_pg_connection_share",
		Help: "This broker's share of the server's connections, or 0 if its settings or a pooler decide their number.",
	}, func() float64 { return float64(divider.Share()) }))
	return nil
}

// fixedConnections returns the most connections to the server of a broker that takes no share, and otherwise zero.
func (c *Config) fixedConnections(pooled bool) int {
	const sessions = 2 // the leader session and its pooler test
	unlimited := pg.Config{MaxConns: c.Pool, FlushConns: pg.FlushConnsFor(c.Lanes)}.PoolConns() + sessions

	switch {
	case pooled:
		return 1
	case c.MaxConnections != 0:
		return min(c.MaxConnections, unlimited)
	case c.Pool > defaultPool:
		return unlimited
	default:
		return 0
	}
}

// registerWhenRoom delays the registration while brokers that have just started may fill the server.
func (n *Node) registerWhenRoom(ctx context.Context) error {
	defer func() { n.connections.waitsForRoom = false }()

	deadline := time.Now().Add(roomTimeout)
	delays := roomRetry.Start()
	for {
		n.connections.waitsForRoom = n.connections.fixed == 0 && time.Now().Before(deadline)
		err := n.register(ctx)
		if err == nil || !n.connections.waitsForRoom {
			return err
		}
		if !errors.Is(err, pg.ErrNoRoom) {
			deadline = time.Now() // only the check for room may have failed
		}
		if err := delays.Wait(ctx); err != nil {
			return err
		}
	}
}

// startDivider keeps a registered broker within its share, if it takes one.
func (n *Node) startDivider(ctx context.Context) {
	if n.connections.fixed != 0 {
		return
	}

	n.connections.divider.Refresh(ctx)
	divider := n.parts.start("connection share", n.connections.divider.Run)
	n.parts.undo("connection share", divider.stop)
}

// notePeers takes each reading of the registry.
func (c *connections) notePeers(live []pgcluster.Broker) {
	before := c.peers.Swap(&live)
	if before == nil || !slices.EqualFunc(*before, live,
		func(a, b pgcluster.Broker) bool { return a.StartID == b.StartID }) {
		c.divider.PeersChanged()
	}
}
