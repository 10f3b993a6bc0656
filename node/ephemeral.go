package node

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"waggle/internal/feature/ephemeral"
	"waggle/internal/storage/migration"
	"waggle/mesh"
	"waggle/pg"
)

// registryCache is how long the member list is reused when the mesh is off.
const registryCache = 2 * time.Second

func (n *Node) startEphemeral(ctx context.Context) error {
	peers := &ephemeralPeers{node: n, transport: n.peerTransport()}
	n.ephemeral = ephemeral.New(n.featureEnv(), peers, cmp.Or(n.config.Features.EphemeralBytes, 256<<20))
	if err := n.ephemeral.Reload(ctx); err != nil {
		return &DatabaseError{err}
	}
	sweeper := n.parts.start("ephemeral queues", n.ephemeral.Run)
	n.parts.undo("ephemeral queues", func(ctx context.Context) error {
		peers.transport.CloseIdleConnections()
		return sweeper.stop(ctx)
	})
	return nil
}

// ephemeralPeers implements ephemeral.Cluster.
type ephemeralPeers struct {
	node      *Node
	transport *http.Transport

	refreshing sync.Mutex // guards refreshed
	refreshed  time.Time
}

// Members leaves out brokers without a listener, and releases without the feature, which came with migration.KVTimers.
func (p *ephemeralPeers) Members() (members ephemeral.Members) {
	n := p.node
	add := func(url string, knows int) {
		member := ephemeral.Member{URL: url}
		if url != "" && url != n.httpURL && knows >= migration.KVTimers && !slices.Contains(members, member) {
			members = append(members, member)
		}
	}
	if n.mesh == nil {
		for _, b := range p.registered() {
			add(b.HTTP, b.Build.Knows)
		}
	} else {
		for _, m := range n.mesh.View().Members {
			if m.State == mesh.StateAlive || m.State == mesh.StateSuspect {
				add(m.HTTP, int(m.Schema.Knows))
			}
		}
	}
	if n.httpURL != "" || len(members) == 0 {
		members = append(members, ephemeral.Member{URL: n.httpURL, Self: true})
	}
	return members
}

func (p *ephemeralPeers) registered() []pg.Broker {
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
