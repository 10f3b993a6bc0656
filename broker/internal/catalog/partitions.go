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
		History: history, Extent: row.Extent,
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

// FindPartitions returns those of the partitions that exist. The keys must be distinct.
func (c *Catalog) FindPartitions(ctx context.Context, keys []PartitionKey) (map[PartitionKey]*Partition, error) {
	ctx = pg.OneHistory(ctx)
	out, missing, err := c.cachedPartitions(ctx, keys)
	if err != nil || len(missing) == 0 {
		return out, err
	}

	rows, err := c.db.FindPartitions(ctx, missing)
	if err != nil {
		return nil, err
	}
	c.storePartitions(ctx, rows, out)
	return out, nil
}

// cachedPartitions also returns the names of those that are not cached.
func (c *Catalog) cachedPartitions(
	ctx context.Context, keys []PartitionKey,
) (cached map[PartitionKey]*Partition, missing []pg.PartitionName, err error) {
	cached = make(map[PartitionKey]*Partition, len(keys))
	for _, key := range keys {
		p := c.CachedPartition(key)
		if p == nil {
			missing = append(missing, pg.PartitionName{Queue: key.QueueID, Name: key.Name})
			continue
		}
		if err := pg.Rely(ctx, p.History); err != nil {
			return nil, nil, err
		}
		cached[key] = p
	}
	return cached, missing, nil
}

// storePartitions caches rows that were read with the context, and adds them to a result.
func (c *Catalog) storePartitions(ctx context.Context, rows []pg.Partition, out map[PartitionKey]*Partition) {
	for _, row := range rows {
		if row.Made {
			c.activities.Of(row.Queue).CountPartition()
		}
		out[PartitionKey{row.Queue, row.Name}] = c.StorePartition(pg.HistoryOf(ctx), row)
	}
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
	// Extent is what the log held when the partition was looked up, or nil.
	Extent *pg.Extent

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
