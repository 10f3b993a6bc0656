package manage

import (
	"context"
	"encoding/json"
	"time"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/options"
	"waggle/internal/domain/audit"
	"waggle/pg"
)

// WriteQueue is pg.DB.ConfigureWith with an entry in the audit trail. All protocols change options through it.
func (svc *Service) WriteQueue(ctx context.Context, queue pg.NewQueue,
	merge func(tx pg.ConfigureTx, stored pg.Queue, created bool) (pg.Queue, error),
) (pg.Queue, error) {
	var change audit.Change
	describing := func(tx pg.ConfigureTx, stored pg.Queue, created bool) (pg.Queue, error) {
		merged, err := merge(tx, stored, created)
		if err == nil {
			merged, err = svc.catalog.ApplyStorage(ctx, tx, stored.Options, merged, created)
		}
		if err == nil && audit.Active(ctx) {
			change = queueChange(stored, merged, created)
		}
		return merged, err
	}
	return svc.db.ConfigureWith(audit.Attach(ctx, &change), queue, describing)
}

func queueChange(stored, merged pg.Queue, created bool) audit.Change {
	before, after := auditedSettings(stored), auditedSettings(merged)
	change := audit.Change{Tenant: stored.Tenant, Action: "queue.configure", Queue: stored.Name}
	if created {
		change.Action = "queue.create"
		change.New = audit.Without(after, before)
		return change
	}

	change.Old = before
	change.New = after
	return change
}

// auditedSettings returns the effective settings, so that naming a default is no change.
func auditedSettings(row pg.Queue) audit.Values {
	parsed, _ := options.Parse(row.Options) // an unreadable option counts as its default
	settings := parsed.Echo()
	settings["namespace"] = row.Namespace
	settings["task"] = row.Task
	settings[contract.TopicReplicasKey] = parsed.TopicReplicas()

	for prefix, object := range map[string]string{"kafka.": parsed.TopicSettings(), "sqs.": parsed.SQS()} {
		var members audit.Values
		_ = json.Unmarshal([]byte(object), &members) // the text is empty for a queue without such settings
		for name, value := range members {
			settings[prefix+name] = value
		}
	}
	delete(settings, "sqs.modifiedAt")
	return settings
}

func (r *SeekRequest) change() audit.Change {
	details := audit.Values{"partition": r.Partition}
	switch {
	case r.Offset != nil:
		details["to"] = *r.Offset
	case r.ToEnd:
		details["to"] = "end"
	default:
		details["to"] = r.At.UTC().Format(time.RFC3339Nano)
	}
	return audit.Change{Tenant: r.Tenant, Action: "group.seek", Queue: r.Queue, Target: r.Group, Details: details}
}

func (r *ReplayRequest) change(letter *pg.ListedDeadLetter) audit.Change {
	return audit.Change{Tenant: r.Tenant, Action: "dlq.replay", Queue: letter.Queue, Details: audit.Values{
		"id": letter.ID, "group": letter.Group, "scope": r.Scope, "toQueue": r.Queue, "toPartition": r.Partition,
	}}
}

// change leaves out ErrorContains, because error texts may quote payloads.
func (r *ReplayManyRequest) change() audit.Change {
	details := audit.Values{"group": r.Group, "scope": r.Scope}
	if r.Task != "" {
		details["task"] = r.Task
	}
	return audit.Change{Tenant: r.Tenant, Action: "dlq.replay", Queue: r.Queue, Details: details}
}

func (r *OpenMessageRef) change(action, group string) audit.Change {
	details := audit.Values{"partition": r.Partition, "offset": r.Offset}
	return audit.Change{Tenant: r.Tenant, Action: action, Queue: r.Queue, Target: group, Details: details}
}
