package node

import (
	"github.com/google/uuid"

	"waggle/feature/discovery"
	"waggle/mesh"
)

// heardWithin is how old the heartbeat of a ready peer may be, with the mesh off. It allows for one that has failed.
const heardWithin = 2*heartbeatEvery + heartbeatTimeout

// startDiscovery lets the clients of the listener follow the cluster.
func (n *Node) startDiscovery() {
	if n.listener == nil {
		return
	}

	var earlier []uuid.UUID
	for _, member := range n.registeredMembers() {
		earlier = append(earlier, member.ID)
	}
	peers := n.registeredMembers
	if n.mesh != nil {
		peers = n.meshMembers
	}

	n.discovery.Start(discovery.Config{
		Self: n.startID, URL: n.httpURL, Cluster: n.installation.ClusterID, IDKey: n.installation.IDKey,
		Off: n.config.NoDiscovery || n.config.TrustedProxy, Peers: peers, Earlier: earlier, Draining: n.draining.Load,
	})
	n.parts.undo("discovery", n.parts.start("discovery", n.discovery.Run).stop)
}

// meshMembers returns the trusted members that have neither left nor died.
func (n *Node) meshMembers() []discovery.Member {
	var members []discovery.Member
	for _, member := range n.mesh.View().Members {
		if member.State != mesh.StateAlive && member.State != mesh.StateSuspect {
			continue
		}
		ready := member.State == mesh.StateAlive && !member.Draining
		members = append(members, discovery.Member{ID: member.StartID, URL: member.HTTP, Ready: ready})
	}
	return members
}

// registeredMembers returns the trusted brokers of the last reading of the registry.
func (n *Node) registeredMembers() []discovery.Member {
	n.known.mu.Lock()
	defer n.known.mu.Unlock()

	var members []discovery.Member
	for i := range n.known.brokers {
		row := &n.known.brokers[i]
		ready := !row.Draining && row.SeenAgo < heardWithin
		members = append(members, discovery.Member{ID: row.StartID, URL: row.HTTP, Ready: ready})
	}
	return members
}

// lacksDatabase reports whether this broker cannot use its database. Requests and polls find that out first. The
// heartbeat finds it on an idle broker, and its next success ends it.
func (n *Node) lacksDatabase() bool {
	plane := n.hinted.broker.Load()
	return plane == nil || plane.PollsFail() || n.db.Down() || n.heartbeatsFail.Load()
}
