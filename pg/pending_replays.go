package pg

import (
	"context"
	"errors"

	"waggle/internal/lib/migration"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"
)

// HasReplayTable reports whether replays for one group can exist.
func (d *DB) HasReplayTable(ctx context.Context) (bool, error) {
	err := d.RequireStep(ctx, migration.OpenMessages)
	if errors.Is(err, ErrNotFinalized) {
		return false, nil
	}
	return err == nil, err
}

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
}

// PendingReplays omits groups and partitions that have none. It runs at any schema step.
func (d *DB) PendingReplays(ctx context.Context, f PendingReplayFilter) ([]PendingReplayCount, error) {
	exists, err := d.HasReplayTable(ctx)
	if !exists {
		return nil, err
	}
	return collect(ctx, d.pool, "pending_replays", pgx.RowToStructByPos[PendingReplayCount],
		f.Tenant, f.Queue, f.Group, f.Partition, f.TransactionID, f.ByPartition)
}

// addReplayLag adds pending replays to the records of each group. A replay has no age.
func (d *DB) addReplayLag(ctx context.Context, lags []GroupLag) error {
	replays, err := d.PendingReplays(ctx, PendingReplayFilter{})
	if err != nil {
		return err
	}

	counts := map[GroupLag]int64{}
	for _, r := range replays {
		counts[GroupLag{Tenant: r.Tenant, Queue: r.Queue, Group: r.Group}] = r.Count
	}
	for i, l := range lags {
		lags[i].Records += counts[GroupLag{Tenant: l.Tenant, Queue: l.Queue, Group: l.Group}]
	}
	return nil
}

// ViewedReplay describes a pending replay.
type ViewedReplay struct {
	// Group is the group's name.
	Group string
	// MessageID is that of the original message.
	MessageID uuid.UUID
	// TransactionID is that of the original message.
	TransactionID string
	// Sealed says that the payload is encrypted.
	Sealed bool
	// Payload is stored like a dead letter's. It is nil if the message has no metadata.
	Payload []byte
	// Error is the beginning of the dead letter's error.
	Error []byte
}

// FindReplay returns nil if the group has no replay at that position. It needs schema step 16.
func (d *DB) FindReplay(ctx context.Context, group int64, at OffsetPlace) (*ViewedReplay, error) {
	scan := pgx.RowToStructByPos[ViewedReplay]
	return first(ctx, d.pool, "open_view_replay", scan, group, at.Partition, at.Offset)
}
