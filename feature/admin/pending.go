package admin

import (
	"context"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// QueuePending is the unfinished work of a queue: that of the group that has most, or all messages if it has no group.
type QueuePending struct {
	// Group is that group, or empty.
	Group string `json:"group"`
	// Pending is the group's lag, and Processing the part of it that is leased.
	Pending    int64 `json:"pending"`
	Processing int64 `json:"processing"`
	// Partitions counts those of the queue.
	Partitions int64 `json:"partitions"`
}

// Pending measures the tenant's queues, or only the named one. Unlike Queues, it reads every partition.
func (r *Reader) Pending(ctx context.Context, tenant uuid.UUID, queue string) (map[string]QueuePending, error) {
	ctx, cancel := context.WithTimeout(pg.OneHistory(ctx), queryTimeout)
	defer cancel()
	ids, err := r.inspectableQueues(ctx, tenant, queue)
	if err != nil {
		return nil, err
	}
	loads, err := store.QueueLoads(ctx, r.db, ids)
	if err != nil {
		return nil, failed("count leased messages", err)
	}
	groups, err := r.groupsOf(ctx, tenant, given(queue))
	if err != nil {
		return nil, err
	}
	replays, err := r.countReplays(ctx, tenant, pg.PendingReplayFilter{Queue: given(queue)})
	if err != nil {
		return nil, err
	}

	lags := make(map[replayPlace]int64, len(groups))
	for i := range groups {
		lags[replayPlace{queue: groups[i].Queue, group: groups[i].Name}] = groups[i].Lag
	}

	queues := make(map[string]QueuePending, len(ids))
	for _, load := range loads {
		place := replayPlace{queue: load.Queue, group: load.Group}
		next := QueuePending{Group: load.Group, Pending: load.Stored + lags[place], Partitions: load.Partitions}
		next.Processing = min(load.Leased+replays[place].Leased, next.Pending)

		most, found := queues[load.Queue]
		if !found || next.Pending > most.Pending || next.Pending == most.Pending && next.Group < most.Group {
			queues[load.Queue] = next
		}
	}
	return queues, nil
}

// inspectableQueues returns the row ID of the named queue or, without a name, of all that the caller may inspect.
func (r *Reader) inspectableQueues(ctx context.Context, tenant uuid.UUID, name string) ([]int64, error) {
	rows, err := store.ListQueues(ctx, r.db, tenant, given(name))
	if err != nil {
		return nil, failed("list queues", err)
	}

	ids := make([]int64, len(rows))
	for i := range rows {
		ids[i] = rows[i].ID
	}
	return ids, nil
}
