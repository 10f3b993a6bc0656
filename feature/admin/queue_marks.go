package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
)

// Paused lists what is paused in a tenant.
type Paused struct {
	// Queues are the names of the paused queues.
	Queues []string `json:"queues"`
	// Groups are the groups that are paused themselves.
	Groups []PausedGroup `json:"groups"`
	// PopsPaused says that pop maintenance pauses everything.
	PopsPaused bool `json:"popsPaused,omitempty"`
}

// PausedGroup is a paused consumer group.
type PausedGroup struct {
	// Queue is the queue in which it is paused.
	Queue string `json:"queue"`
	// Group is its name.
	Group string `json:"group"`
}

// Paused lists the tenant's paused queues and groups. Its cost does not depend on partitions or messages.
func (r *Reader) Paused(ctx context.Context, tenant uuid.UUID) (Paused, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	rows, err := store.ListPaused(ctx, r.db, tenant)
	if err != nil {
		return Paused{}, failed("list paused queues", err)
	}

	paused := Paused{Queues: []string{}, Groups: []PausedGroup{}}
	paused.PopsPaused, err = r.db.PopMaintenance(ctx)
	if err != nil {
		return Paused{}, failed("read pop maintenance", err)
	}

	for _, row := range rows {
		if row.Group == nil {
			paused.Queues = append(paused.Queues, row.Queue)
		} else {
			paused.Groups = append(paused.Groups, PausedGroup{Queue: row.Queue, Group: *row.Group})
		}
	}
	return paused, nil
}

// DeadLetterCounts says where a tenant has dead letters.
type DeadLetterCounts struct {
	// Queues has the count of each queue that has any.
	Queues map[string]int64 `json:"queues"`
}

// DeadLetterCounts counts the tenant's dead letters by queue.
func (r *Reader) DeadLetterCounts(ctx context.Context, tenant uuid.UUID) (DeadLetterCounts, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	rows, err := store.DeadLettersByQueue(ctx, r.db, tenant)
	if err != nil {
		return DeadLetterCounts{}, failed("count dead letters", err)
	}

	counts := DeadLetterCounts{Queues: make(map[string]int64, len(rows))}
	for _, row := range rows {
		counts.Queues[row.Queue] = row.Count
	}
	return counts, nil
}
