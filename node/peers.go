package node

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"waggle/api"
	"waggle/mesh"
	pgcluster "waggle/pg/cluster"
)

// stateUnregistered is for a broker that the mesh or the registry lists, but that does not use this database.
const stateUnregistered = "unregistered"

// trustedBrokers reads the live rows of the registry, without those that were copied from another database server.
func (n *Node) trustedBrokers(ctx context.Context) ([]pgcluster.Broker, error) {
	rows, err := n.checkedBrokers(ctx)
	return slices.DeleteFunc(rows, n.distrusts), err
}

// checkedBrokers reads all live rows, and makes sure that the directory has judged them.
func (n *Node) checkedBrokers(ctx context.Context) ([]pgcluster.Broker, error) {
	rows, err := pgcluster.LiveBrokers(ctx, n.db)
	if err == nil && slices.ContainsFunc(rows, n.distrusts) {
		_, err = n.peers.Read(ctx)
	}
	if err != nil {
		return nil, err
	}
	return rows, nil
}

func (n *Node) distrusts(row pgcluster.Broker) bool { return !n.peers.Trusts(row.StartID) }

// markUnregistered changes the state of the members that get no work from this broker.
func (n *Node) markUnregistered(members []api.MeshMember) {
	for i := range members {
		m := &members[i]
		gone := m.State == string(mesh.StateLeft) || m.State == string(mesh.StateDead)
		if m.Self || gone || n.peers.Trusts(uuid.MustParse(m.StartID)) {
			continue
		}
		m.State, m.Registered = stateUnregistered, false
		m.Hint = "sends no heartbeats to this database server: it uses another copy, or has lost its connection"
	}
}
