package node

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"waggle/feature/ephemeral"
	"waggle/internal/lib/retry"
	"waggle/mesh"
	"waggle/pg"
	pgcluster "waggle/pg/cluster"
)

// registryCache is how long the member list is reused when the mesh is off.
const registryCache = 2 * time.Second

const (
	// pendingWait is how long after the start ephemeral requests wait for pending brokers.
	pendingWait = heartbeatEvery + registryCache
	pendingPoll = 50 * time.Millisecond
)

func (n *Node) startEphemeral(ctx context.Context) error {
	recent, err := pgcluster.RecentBrokers(ctx, n.db)
	if err != nil {
		return &DatabaseError{err}
	}

	transport := n.peerTransport()
	peers := &ephemeralPeers{
		node: n, transport: n.peers.Transport(transport), pending: n.pendingAmong(recent), started: time.Now(),
	}
	n.ephemeral = ephemeral.New(n.featureEnv(), peers, cmp.Or(n.config.Features.EphemeralBytes, 256<<20))
	if err := n.ephemeral.Reload(ctx); err != nil {
		return &DatabaseError{err}
	}
	sweeper := n.parts.start("ephemeral queues", n.ephemeral.Run)
	n.parts.undo("ephemeral queues", func(ctx context.Context) error {
		transport.CloseIdleConnections()
		return sweeper.stop(ctx)
	})
	return nil
}

// pendingAmong returns the brokers that may be running, although they are not trusted yet. Silent ones count only if no
// peer is trusted, because the database may then just have come back.
func (n *Node) pendingAmong(recent []pgcluster.Broker) []pgcluster.Broker {
	hasPeer := slices.ContainsFunc(recent,
		func(b pgcluster.Broker) bool { return b.StartID != n.startID && !n.distrusts(b) })
	return slices.DeleteFunc(recent, func(b pgcluster.Broker) bool {
		return !n.distrusts(b) || hasPeer && b.SeenAgo > pg.LiveWithin
	})
}

// ephemeralPeers implements ephemeral.Cluster.
type ephemeralPeers struct {
	node      *Node
	transport http.RoundTripper
	// pending are the brokers that had not written to this database server when this one started.
	pending []pgcluster.Broker
	started time.Time

	refreshing sync.Mutex // guards refreshed
	refreshed  time.Time
}

// Members leaves out brokers without a listener.
func (p *ephemeralPeers) Members() (members ephemeral.Members) {
	n := p.node
	add := func(url string) {
		member := ephemeral.Member{URL: url}
		if url != "" && url != n.httpURL && !slices.Contains(members, member) {
			members = append(members, member)
		}
	}
	if n.mesh == nil {
		for _, b := range p.registered() {
			add(b.HTTP)
		}
	} else {
		for _, m := range n.mesh.View().Members {
			listed := m.State == mesh.StateAlive || m.State == mesh.StateSuspect
			if listed && n.peers.Trusts(m.StartID) {
				add(m.HTTP)
			}
		}
	}
	if n.httpURL != "" || len(members) == 0 {
		members = append(members, ephemeral.Member{URL: n.httpURL, Self: true})
	}
	return members
}

// AwaitMembers gives the peers of a broker that starts right after a failover time for their first heartbeat. Without
// them it would take all partitions, and drop their messages a moment later.
func (p *ephemeralPeers) AwaitMembers(ctx context.Context) {
	for time.Since(p.started) < pendingWait && slices.ContainsFunc(p.pending, p.lacks) {
		if retry.Sleep(ctx, pendingPoll) != nil {
			return
		}
	}
}

func (p *ephemeralPeers) lacks(b pgcluster.Broker) bool {
	return b.HTTP != "" && !slices.ContainsFunc(p.Members(), func(m ephemeral.Member) bool { return m.URL == b.HTTP })
}

func (p *ephemeralPeers) registered() []pgcluster.Broker {
	if p.refreshing.TryLock() {
		defer p.refreshing.Unlock()
		if time.Since(p.refreshed) > registryCache {
			p.node.liveBrokers()
			p.refreshed = time.Now()
		}
	}
	p.node.known.mu.Lock()
	defer p.node.known.mu.Unlock()
	return p.node.known.brokers
}

func (p *ephemeralPeers) Send(request *http.Request) (*http.Response, error) {
	if p.node.certificate != nil && request.URL.Scheme != "https" && request.Header.Get("Authorization") != "" {
		return nil, errors.New("the peer does not use TLS, so forwarding would expose the token")
	}
	return p.transport.RoundTrip(request)
}
