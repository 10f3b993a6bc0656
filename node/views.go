package node

import (
	"context"
	"net/netip"

	"github.com/google/uuid"

	"waggle/api"
	"waggle/broker"
	"waggle/fault"
	"waggle/feature/admin"
	"waggle/mesh"
	"waggle/pg"
	"waggle/pg/schema"
)

// cluster is what the node tells of the others.
type cluster Node

// View implements api.Cluster: the mesh's view, or the live registry rows with the mesh off.
func (c *cluster) View() api.ClusterView {
	rows := (*Node)(c).liveBrokers()
	view := api.ClusterView{
		Self: c.config.Name, ClusterID: c.installation.ClusterID.String(), Leader: c.Leader(), Registered: len(rows),
	}
	view.IgnoresAPIKeys = (*Node)(c).ignoresAPIKeys()
	leads := func(startID string) bool { return view.Leader != nil && view.Leader.StartID == startID }
	if c.mesh == nil {
		for _, r := range rows {
			id := r.StartID.String()
			view.Members = append(view.Members, api.Member{
				Name: r.Name, StartID: id, State: string(mesh.StateAlive), Version: r.Build.Version, HTTP: r.HTTP,
				FrameMin: r.FrameMin, FrameMax: r.FrameMax, SchemaKnows: r.Build.Knows, SchemaNeeds: r.Build.Needs,
				Leader: leads(id), Draining: r.Draining, Kafka: r.Kafka,
			})
		}
		return view
	}
	kafka := map[uuid.UUID]string{}
	for _, r := range rows {
		kafka[r.StartID] = r.Kafka
	}
	for _, m := range c.mesh.View().Members {
		id := m.StartID.String()
		view.Members = append(view.Members, api.Member{
			Name: m.Name, StartID: id, State: string(m.State), Version: m.Build, HTTP: m.HTTP,
			FrameMin: int(m.Frames.Min), FrameMax: int(m.Frames.Max), SchemaKnows: int(m.Schema.Knows),
			SchemaNeeds: int(m.Schema.Needs), Leader: leads(id), Draining: m.Draining, Kafka: kafka[m.StartID],
		})
	}
	return view
}

// Leader implements api.Cluster.
func (c *cluster) Leader() *api.Leader {
	row := (*Node)(c).currentLeader()
	if row == nil {
		return nil
	}
	return &api.Leader{
		Name: row.Name, StartID: row.StartID.String(), Epoch: row.Epoch, Since: row.Since, IsSelf: row.StartID == c.startID,
	}
}

// Schema implements api.Cluster.
func (c *cluster) Schema(ctx context.Context, brief bool) (*admin.SchemaStatus, error) {
	status, err := schema.ReadStatus(ctx, c.db.General(), c.build, brief)
	return status, unavailable(err)
}

// unavailable marks an error that means: no connection to the database could be had.
func unavailable(err error) error {
	if pg.Unreachable(err) {
		return broker.Unavailable(err)
	}
	return err
}

// Exchange implements api.Cluster: nil where the mesh is off or has nobody to talk to. A dead peer may come back.
func (c *cluster) Exchange() *api.Exchange {
	if c.mesh == nil {
		return nil
	}
	counts := c.mesh.Counts()
	exchange := &api.Exchange{
		Sent: counts.Sent, Received: counts.Received, Dropped: counts.Dropped,
		BadSignatures: counts.Undecryptable, BadHandshakes: counts.WrongLabel,
	}
	if address, err := netip.ParseAddrPort(c.mesh.Address()); err == nil {
		exchange.Port = int(address.Port())
	}
	for _, m := range c.mesh.View().Members {
		switch {
		case m.Self:
		case m.State == mesh.StateAlive || m.State == mesh.StateSuspect:
			exchange.Peers = append(exchange.Peers, m.Address)
			exchange.Alive++
		case m.State == mesh.StateDead:
			exchange.Dead++
		}
	}
	if exchange.Alive+exchange.Dead == 0 {
		return nil
	}
	return exchange
}

// health is how the node says that it is well.
type health Node

// Database implements api.Health.
func (h *health) Database(ctx context.Context) error {
	if readiness := h.readiness.Load(); readiness.Code == codeCannotWrite {
		return fault.Cause{Reason: readiness.Reason}
	}
	return h.db.CheckWritable(ctx)
}

// Readiness implements api.Health.
func (h *health) Readiness() api.Readiness {
	readiness := *h.readiness.Load()
	readiness.LacksDatabase = (*Node)(h).lacksDatabase()
	if readiness.Ready && (*Node)(h).awaitsAPIKeys() {
		return api.Readiness{Code: "WG0048", Reason: "API keys have not been loaded yet"}
	}
	if readiness.Ready && h.verifier != nil && !h.verifier.Ready() {
		return api.Readiness{Code: "WG0045", Reason: "keys for tokens have not been fetched yet"}
	}
	return readiness
}
