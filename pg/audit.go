package pg

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/jackc/pgx/v5"

	"waggle/internal/domain/audit"
)

// auditQueueDeletion reports a locked queue that is about to be deleted.
func auditQueueDeletion(ctx context.Context, tx pgx.Tx, queue int64) error {
	if !audit.Active(ctx) {
		return nil
	}

	var options json.RawMessage
	change := audit.Change{Action: "queue.delete", Old: &options}
	err := tx.QueryRow(ctx, statement("audit_queue"), queue).Scan(&change.Tenant, &change.Queue, &options)
	audit.Stage(tx, change)
	return err
}

// auditGroupSettings reports what ConfigureGroup has made of a group.
func auditGroupSettings(ctx context.Context, tx pgx.Tx, queue int64, name string, before, after Group, created bool,
) error {
	sameStart := before.Registered == after.Registered && before.Start.Mode == after.Start.Mode
	if !audit.Active(ctx) || !created && before.Settings == after.Settings && sameStart {
		return nil
	}

	change := audit.Change{Action: "group.configure", Target: name, Old: before.audited(), New: after.audited()}
	if created {
		change = audit.Change{Action: "group.create", Target: name, New: after.auditedWithoutDefaults()}
	}
	err := tx.QueryRow(ctx, statement("audit_queue"), queue).Scan(&change.Tenant, &change.Queue, nil)
	audit.Stage(tx, change)
	return err
}

// auditGroupDeletion reports a locked group that has lost its cursors. With row set, it is about to be deleted.
func auditGroupDeletion(ctx context.Context, tx pgx.Tx, queue QueueName, name string, moved Moved, row bool) error {
	if !audit.Active(ctx) || !row && moved.Cursors == 0 {
		return nil
	}

	change := audit.Change{
		Tenant: queue.Tenant, Action: "group.delete-offsets", Queue: queue.Name, Target: name,
		Details: audit.Values{"partitions": moved.Cursors},
	}
	if row {
		group, _, err := findGroup(ctx, tx, moved.Queue, name)
		if err != nil {
			return err
		}
		change.Action = "group.delete"
		change.Old = group.auditedWithoutDefaults()
	}

	audit.Stage(tx, change)
	return nil
}

// auditResubscription reports the locked groups that are about to get a new start.
func auditResubscription(ctx context.Context, tx pgx.Tx, groups []int64, at time.Time) error {
	if !audit.Active(ctx) {
		return nil
	}

	change := audit.Change{Action: "group.resubscribe", New: audit.Values{"start": auditedTime(at)}}
	var old Start
	columns := []any{&change.Tenant, &change.Queue, &change.Target, &old.Mode, &old.At}
	return forEach(ctx, tx, "audit_starts", []any{groups}, columns, func() error {
		change.Old = audit.Values{"start": old.audited()}
		audit.Stage(tx, change)
		return nil
	})
}

// auditSwitch locks a switch that is about to be set, and reports it.
func auditSwitch(ctx context.Context, tx pgx.Tx, name string, on bool) error {
	if !audit.Active(ctx) {
		return nil
	}

	var was bool
	err := tx.QueryRow(ctx, statement("audit_switch"), name).Scan(&was)
	audit.Stage(tx, SwitchChange("cluster.switch", name, was, on))
	return err
}

// SwitchChange describes for the audit trail that a switch of the cluster or a job was set.
func SwitchChange(action, name string, was, on bool) audit.Change {
	return audit.Change{
		Cluster: true, Action: action, Target: name, Old: audit.Values{"on": was}, New: audit.Values{"on": on},
	}
}

// audited returns the group's settings under their names in the HTTP API.
func (g Group) audited() audit.Values {
	s := g.Settings
	values := audit.Values{
		"delivery": s.Delivery, "maxInFlight": s.MaxInFlight, "ratePerSecond": s.RatePerSecond, "paused": s.Paused,
		"topics": json.RawMessage(cmp.Or(s.Topics, "[]")), "filter": s.Filter, "maxOpen": s.MaxOpen, "fair": s.Fair,
		"maxInFlightPerPartition": s.MaxInFlightPerPartition, "historySeconds": s.HistorySeconds,
	}
	if g.Registered {
		values["start"] = g.Start.audited()
	}
	return values
}

func (g Group) auditedWithoutDefaults() audit.Values {
	fresh := Group{Settings: GroupSettings{Delivery: DeliveryUnset}}
	return audit.Without(g.audited(), fresh.audited())
}

func (s Start) audited() string {
	switch s.Mode {
	case StartAll:
		return "all"
	case StartNew:
		return "new"
	default:
		return auditedTime(s.At)
	}
}

// auditedTime has the precision of the database.
func auditedTime(at time.Time) string {
	return at.UTC().Truncate(time.Microsecond).Format(time.RFC3339Nano)
}
