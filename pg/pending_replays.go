package pg

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// PendingReplayFilter selects pending replays. A nil field selects all.
type PendingReplayFilter struct {
	// Tenant owns the queues.
	Tenant *uuid.UUID
	// Queue, Group and Partition are names.
	Queue, Group, Partition *string
	// TransactionID also matches a message ID.
	TransactionID *string
	// ByPartition returns a count for each partition of a group.
	ByPartition bool
}

// PendingReplayCount counts the replayed dead letters that a group has not settled. Cursors do not include them.
type PendingReplayCount struct {
	// Tenant owns the queue.
	Tenant uuid.UUID
	// Queue and Group are names. So is Partition, which is empty without ByPartition.
	Queue, Group, Partition string
	// Count includes the Leased ones.
	Count, Leased int64
	// IdlePartitions counts the partitions in which the group has nothing but replays to do, and ReadyPartitions those
	// of them with a replay that is not leased.
	IdlePartitions, ReadyPartitions int64
	// PartitionID is the row ID of Partition.
	PartitionID int64
	// Oldest is when the first of them was replayed.
	Oldest time.Time
	// Seconds is the time since then.
	Seconds float64
}

// PendingReplays omits groups and partitions that have none.
func (d *DB) PendingReplays(ctx context.Context, f PendingReplayFilter) ([]PendingReplayCount, error) {
	return pendingReplays(ctx, d.pool, f)
}

func pendingReplays(ctx context.Context, db Querier, f PendingReplayFilter) ([]PendingReplayCount, error) {
	return collect(ctx, db, "pending_replays", pgx.RowToStructByPos[PendingReplayCount],
		f.Tenant, f.Queue, f.Group, f.Partition, f.TransactionID, f.ByPartition)
}

// withReplayLag adds pending replays to the groups that are furthest behind, and selects those again. A group that
// only its replays bring into the list shows only them.
func withReplayLag(lags []GroupLag, replays []PendingReplayCount, limit int) []GroupLag {
	index := map[GroupLag]int{}
	for i, l := range lags {
		index[GroupLag{Tenant: l.Tenant, Queue: l.Queue, Group: l.Group}] = i
	}

	for _, r := range replays {
		group := GroupLag{Tenant: r.Tenant, Queue: r.Queue, Group: r.Group}
		i, listed := index[group]
		if !listed {
			i = len(lags)
			lags = append(lags, group)
		}
		lags[i].Records += r.Count
		lags[i].Seconds = max(lags[i].Seconds, r.Seconds)
	}

	slices.SortStableFunc(lags, func(a, b GroupLag) int {
		return cmp.Or(cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(b.Records, a.Records))
	})
	return lags[:min(len(lags), limit)]
}
