package catalog

import (
	"context"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/pg"
)

// CachedPartition returns the cached partition, or nil.
func (c *Catalog) CachedPartition(key PartitionKey) *Partition {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.partitions[key]
}

// StorePartition returns the partition for a row that the caller has read, and caches it if its history is current.
func (c *Catalog) StorePartition(history pg.History, row pg.Partition) *Partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	key, current := PartitionKey{row.Queue, row.Name}, c.db.IsCurrent(history)
	if p := c.partByID[row.ID]; p != nil && current {
		if c.partitions[key] == nil {
			c.partitions[key] = p
		}
		return p
	}
	if len(c.partByID) >= maxCatalog {
		c.forgetPartitions() // lanes keep those that they work on; the rest is read again when it is used
	}
	p := &Partition{
		ID: row.ID, QueueID: row.Queue, Name: row.Name, WireID: c.ids.Partition(row.ID),
		History: history,
	}
	if current {
		c.partitions[key] = p
		c.partByID[row.ID] = p
	}
	return p
}

// EvictPartition evicts a partition whose row is gone. It keeps a newer one of the same name.
func (c *Catalog) EvictPartition(p *Partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.partByID[p.ID] == p {
		delete(c.partByID, p.ID)
	}
	if key := (PartitionKey{p.QueueID, p.Name}); c.partitions[key] == p { // there may be one made anew
		delete(c.partitions, key)
	}
}

// EnsurePartitions returns partitions of the tenant's queues, and creates the missing ones. It omits those of deleted
// queues. With ErrLimit it also returns those that exist.
func (c *Catalog) EnsurePartitions(
	ctx context.Context, tenant uuid.UUID, keys []PartitionKey,
) (map[PartitionKey]*Partition, error) {
	ctx = pg.OneHistory(ctx)
	out, err := c.FindPartitions(ctx, keys)
	if err != nil || len(out) == len(keys) {
		return out, err
	}
	missing := make([]pg.PartitionName, 0, len(keys)-len(out))
	for _, key := range keys {
		if out[key] == nil {
			missing = append(missing, pg.PartitionName{Queue: key.QueueID, Name: key.Name})
		}
	}
	if err := c.limits.Admit(ctx, tenant, pg.TenantCounts{Partitions: int64(len(missing))}); err != nil {
		return out, err
	}
	byQueue := map[int64][]pg.PartitionName{}
	for _, p := range missing {
		byQueue[p.Queue] = append(byQueue[p.Queue], p)
	}
	var rows []pg.Partition
	if len(byQueue) <= fewQueues {
		rows, err = c.makeEach(ctx, byQueue)
	} else {
		err = c.slots.ForManyQueues(ctx, func() (err error) {
			rows, err = c.db.EnsurePartitions(ctx, missing)
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		c.activities.Of(row.Queue).CountPartition()
		out[PartitionKey{row.Queue, row.Name}] = c.StorePartition(pg.HistoryOf(ctx), row)
	}
	return out, nil
}

// fewQueues get their partitions one by one, so that one that is locked takes no turns of others. For more that would
// take too long.
const fewQueues = 50

// makeEach makes the partitions of each queue in its own turn.
func (c *Catalog) makeEach(ctx context.Context, byQueue map[int64][]pg.PartitionName) (all []pg.Partition, err error) {
	for queue, missing := range byQueue {
		err := c.slots.ForQueue(ctx, c.activities.Of(queue), func() error {
			rows, err := c.db.EnsurePartitions(ctx, missing)
			all = append(all, rows...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// FindPartitions returns those of the partitions that exist. The keys must be distinct.
func (c *Catalog) FindPartitions(ctx context.Context, keys []PartitionKey) (map[PartitionKey]*Partition, error) {
	ctx = pg.OneHistory(ctx)
	out := make(map[PartitionKey]*Partition, len(keys))
	var missing []pg.PartitionName
	for _, key := range keys {
		if p := c.CachedPartition(key); p != nil {
			if err := pg.Rely(ctx, p.History); err != nil {
				return nil, err
			}
			out[key] = p
		} else {
			missing = append(missing, pg.PartitionName{Queue: key.QueueID, Name: key.Name})
		}
	}
	if len(missing) == 0 {
		return out, nil
	}
	rows, err := c.db.FindPartitions(ctx, missing)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		out[PartitionKey{row.Queue, row.Name}] = c.StorePartition(pg.HistoryOf(ctx), row)
	}
	return out, nil
}

// PartitionsByID returns the partitions with those row IDs that are cached or exist. It checks no tenant.
func (c *Catalog) PartitionsByID(ctx context.Context, ids []int64) (map[int64]*Partition, error) {
	ctx = pg.OneHistory(ctx)
	out := make(map[int64]*Partition, len(ids))
	var missing []int64
	c.mu.RLock()
	for _, id := range ids {
		if p := c.partByID[id]; p != nil {
			out[id] = p
		} else {
			missing = append(missing, id)
		}
	}
	c.mu.RUnlock()
	for _, p := range out {
		if err := pg.Rely(ctx, p.History); err != nil {
			return nil, err
		}
	}
	if len(missing) == 0 {
		return out, nil
	}
	rows, err := c.db.PartitionsByID(ctx, missing)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		out[row.ID] = c.StorePartition(pg.HistoryOf(ctx), row)
	}
	return out, nil
}

// Partition is the identity of a partition. After an eviction, two values may exist for one row, so compare their IDs.
type Partition struct {
	// History is the database history in which the IDs are valid.
	History pg.History
	// ID is the row ID.
	ID int64
	// QueueID is the row ID of its queue.
	QueueID int64
	// Name is unique within the queue.
	Name string
	// WireID is the ID that clients see.
	WireID uuid.UUID

	// CommitState belongs to package commit, which sets it at the first append.
	CommitState atomic.Value
}

// PartitionKey names a partition.
type PartitionKey struct {
	// QueueID is the row ID of its queue.
	QueueID int64
	// Name is the partition's name.
	Name string
}

// EvictDeletedPartitions checks the cached partitions against the database, and evicts those that are gone.
func (c *Catalog) EvictDeletedPartitions(ctx context.Context, keys []PartitionKey) error {
	cached := map[int64]*Partition{}
	var ids []int64
	for _, key := range keys {
		if p := c.CachedPartition(key); p != nil {
			cached[p.ID] = p
			ids = append(ids, p.ID)
		}
	}
	if len(ids) == 0 {
		return nil
	}

	rows, err := c.db.PartitionsByID(ctx, ids)
	if err != nil {
		return err
	}
	for _, row := range rows {
		delete(cached, row.ID)
	}

	for _, p := range cached {
		c.EvictPartition(p)
	}
	return nil
}

// CachedOwner returns the partition with the row ID and its queue. The queue is nil unless both are cached.
func (c *Catalog) CachedOwner(partitionID int64) (*Queue, *Partition) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	p := c.partByID[partitionID]
	if p == nil {
		return nil, nil
	}
	return c.byID[p.QueueID], p
}
