package node

import (
	"cmp"
	"context"

	"github.com/google/uuid"

	"waggle/broker"
	"waggle/broker/wireid"
	"waggle/feature/admin"
	"waggle/feature/alert"
	"waggle/feature/pushitem"
	checks "waggle/internal/domain/health"
	"waggle/leader"
	"waggle/mesh"
	"waggle/pg"
)

func (c *Config) checkAlerts(refuse func(flag string, value any, cause string)) {
	if err := pushitem.CheckName("the queue name", c.AlertQueue); err != nil {
		refuse("alert-queue", c.AlertQueue, err.Error())
	}
	if c.AlertAfter < 0 {
		refuse("alert-after", c.AlertAfter, "must not be negative")
	}
}

// startAlerts starts this broker's reports. It needs the spool and the connectors.
func (n *Node) startAlerts() {
	n.alerts = alert.New(n.featureEnv(), alert.Config{
		Settings: alert.Settings{Queue: n.config.AlertQueue, After: n.config.AlertAfter},
		StartID:  n.startID,
		Local:    n.localHealth,
		Mesh:     n.meshLiveness,
		BusyKey:  n.busyKey,

		TasksWithoutWorker: n.features.Load().tasks.Stats.WithoutWorker,
	})

	reports := n.parts.start("alert reports", n.alerts.Report)
	n.parts.undo("alert reports", reports.stop)
}

// alertJob exists on every leader, because a leader without --alert-queue uses the settings of a peer.
func (n *Node) alertJob(fenced *pg.Fenced) leader.Job {
	job := n.alerts.Job(fenced)
	return leader.Job{Name: "alerts", Every: n.alerts.JobInterval(), Timeout: alert.JobTimeout, Batch: job.Run}
}

// localHealth describes this broker's spool and connectors.
func (n *Node) localHealth(ctx context.Context) alert.Local {
	spool := n.spool.Status()
	local := alert.Local{Spool: checks.Spool{
		Maintenance:     spool.Maintenance,
		WriteFailed:     !spool.Healthy,
		PendingMessages: spool.PendingMessages,
		KeptFiles:       spool.KeptFiles,
		FailedMessages:  spool.FailedMessages,
		Bytes:           spool.Bytes,
		LimitBytes:      spool.LimitBytes,
	}}

	connectors := n.features.Load().connectors
	destinations := connectors.File().Destinations
	for _, c := range connectors.ListForAlerts(ctx) {
		described := alert.Connector{Connector: checks.Connector{
			Kind: c.Kind, Name: c.Name, LastError: c.LastError,
			OldestSeconds: c.OldestSeconds, FailedRows: c.FailedRows,
		}}
		if destination := destinations[c.Name]; c.Kind == "destination" && destination != nil { // nil after a reload
			if cmp.Or(destination.Tenant, broker.DefaultTenant) == broker.DefaultTenant {
				described.Queue = destination.Queue
			}
		}
		local.Connectors = append(local.Connectors, described)
	}
	return local
}

// meshLiveness returns the brokers that the mesh holds to be alive (true) or dead (false).
func (n *Node) meshLiveness() map[uuid.UUID]bool {
	if n.mesh == nil {
		return nil
	}

	liveness := map[uuid.UUID]bool{}
	for _, m := range n.mesh.View().Members {
		if m.State == mesh.StateAlive || m.State == mesh.StateDead {
			liveness[m.StartID] = m.State == mesh.StateAlive
		}
	}
	return liveness
}

// busyKey implements alert.Config.BusyKey.
func (n *Node) busyKey(ctx context.Context, tenant uuid.UUID, queue, group, partition string) (checks.BusyKey, error) {
	ids, err := wireid.NewCodec(n.installation.IDKey)
	if err != nil {
		return checks.BusyKey{}, err
	}

	reader := admin.NewReader(n.db, ids, broker.ResolveOptions).WithKeys(n.keys, n.logger).WithObjects(n.objects)
	asked := admin.DeliveryQuestion{Queue: queue, Group: group, Partition: &partition}
	d, err := reader.Delivery(ctx, tenant, asked)
	if err != nil || d == nil || d.Open == nil || d.Open.Blocker == nil {
		return checks.BusyKey{}, err
	}

	m := d.Open.Blocker
	return checks.BusyKey{
		Text: m.Key, Base64: m.KeyBase64, Encrypted: m.Encrypted, Offset: m.Offset, Behind: m.Blocks,
	}, nil
}
