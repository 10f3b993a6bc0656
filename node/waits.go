package node

import (
	"strings"

	"github.com/google/uuid"

	"waggle/internal/domain/longpoll"
	"waggle/mesh"
)

const (
	// endWaitPrefix and a key make a queue name that stands, under no tenant, for the end of a pop in invalidations.
	endWaitPrefix = "\x00end:"
)

// waitPeers connects the registry of waiting pops to the mesh.
type waitPeers Node

// AllowsLong implements longpoll.Peers. A broker that has lost its database must let its workers fail over.
func (p *waitPeers) AllowsLong() bool { return !p.broker.PollsFail() && p.allForward() }

// allForward asks both the mesh, which shows a new broker first, and the registry, which shows an unreachable one.
func (p *waitPeers) allForward() bool {
	view := &mesh.View{}
	if p.mesh != nil {
		view = p.mesh.View()
	}
	for _, member := range view.Members {
		listed := member.State == mesh.StateAlive || member.State == mesh.StateSuspect
		if listed && !member.Self && p.mayShareClients(member.HTTP) && !p.forwards(member) {
			return false
		}
	}

	p.known.mu.Lock()
	defer p.known.mu.Unlock()
	for i := range p.known.brokers {
		registered := &p.known.brokers[i]
		if registered.StartID == p.startID || !p.mayShareClients(registered.HTTP) {
			continue
		}
		member, found := view.ByStartID(registered.StartID)
		if !found || member.State == mesh.StateDead {
			return false
		}
	}
	return true
}

// mayShareClients assumes that no load balancer mixes brokers that have a listener with embedded ones that have none.
func (p *waitPeers) mayShareClients(url string) bool { return url != "" || p.httpURL == "" }

// forwards needs frame version 2, because only its beacons show that packets arrive.
func (p *waitPeers) forwards(member mesh.Member) bool {
	hasBeacons := member.Frames.Max > 1 && p.config.MeshFrameMax != 1
	return member.State == mesh.StateAlive && hasBeacons
}

// Forward implements longpoll.Peers.
func (p *waitPeers) Forward(key longpoll.Key) {
	if p.mesh == nil {
		return
	}
	name := endWaitPrefix + string(key)
	p.mesh.SendInvalidation(mesh.Invalidation{TenantKnown: true, Queue: name, CursorsMoved: true})
}

// endForwardedWait reports whether the invalidation was from Forward.
func (n *Node) endForwardedWait(item *mesh.Invalidation) bool {
	key, found := strings.CutPrefix(item.Queue, endWaitPrefix)
	if !found || item.Tenant != uuid.Nil {
		return false
	}
	n.waits.EndHere(longpoll.Key(key))
	return true
}
