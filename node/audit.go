package node

import (
	"context"
	"time"

	"waggle/feature/audittrail"
	"waggle/feature/connector/host"
	"waggle/internal/domain/audit"
	"waggle/leader"
	"waggle/pg"
)

// startAudit precedes the listeners, so that it stops after their last request.
func (n *Node) startAudit() {
	n.audit = audittrail.New(n.db, n.logger)
	running := n.parts.start("audit", n.audit.Run)
	n.parts.undo("audit", running.stop)
}

func (n *Node) auditJob(fenced *pg.Fenced) leader.Job {
	expire := func(ctx context.Context) (int64, bool, error) {
		return n.audit.Expire(ctx, fenced, n.config.AuditRetention)
	}
	return leader.Job{Name: "audit", Every: time.Hour, Timeout: rarely, Batch: expire}
}

// auditReload records only the names of connectors, because their settings hold secrets.
func (n *Node) auditReload(ctx context.Context, changes host.Changes) {
	if len(changes.Added)+len(changes.Changed)+len(changes.Removed) == 0 {
		return
	}

	ctx = audit.WithActor(ctx, n.audit.Trail(), audit.Actor{Via: audit.Signal})
	audit.Record(ctx, audit.Change{
		Cluster: true, Action: "connectors.reload", Target: n.config.Name,
		Details: audit.Values{"added": changes.Added, "changed": changes.Changed, "removed": changes.Removed},
	})
}
