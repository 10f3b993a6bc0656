package schema

import (
	"context"

	"waggle/internal/domain/audit"
)

// auditMove reports how far a migration has come, whether or not it has failed. The caller holds the migration lock.
func (m *Migration) auditMove(ctx context.Context, action string, before place) {
	if !audit.Active(ctx) {
		return
	}

	change := audit.Change{Cluster: true, Action: action, Old: before.audited()}
	if after, err := readPlace(ctx, m.conn, m.options.Steps); err != nil {
		change.Outcome = audit.Unknown
	} else {
		change.New = after.audited()
	}
	audit.Record(ctx, change)
}

func (p place) audited() audit.Values {
	return audit.Values{"version": p.current, "minimumVersion": p.floor, "heldAt": p.hold}
}

func auditSetting(ctx context.Context, action, name string, before, after any) {
	audit.Record(ctx, audit.Change{
		Cluster: true, Action: action, Old: audit.Values{name: before}, New: audit.Values{name: after},
	})
}

// auditFormats makes one entry for all queues, which may be those of several tenants.
func auditFormats(ctx context.Context, chosen Queues, moved, format int) {
	if moved == 0 {
		return
	}

	audit.Record(ctx, audit.Change{
		Cluster: true, Action: "schema.migrate-queues", New: audit.Values{"recordFormat": format},
		Details: audit.Values{"queues": moved, "names": chosen.Names, "tenant": chosen.Tenant},
	})
}
