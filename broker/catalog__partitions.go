package broker

import (
	"context"
	"sync/atomic"

	"github.com/google/uuid"

	"waggle/pg"
)

func (c *catalog) cachedPartition(key partitionKey) *partition {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.partitions[key]
}

// storePartition keeps a row that was read in the given history, unless that is over.
func (c *catalog) storePartition(history pg.History, row pg.Partition) *partition {
	c.mu.Lock()
	defer c.mu.Unlock()
	key, current := partitionKey{row.Queue, row.Name}, c.db.IsCurrent(history)
	if p := c.partByID[row.ID]; p != nil && current {
		if c.partitions[key] == nil {
			c.partitions[key] = p
		}
		return p
	}
	if len(c.partByID) >= maxCatalog {
		c.forgetPartitions() // lanes keep those that they work on; the rest is read again when it is used
	}
	p := &partition{
		id: row.ID, queue: row.Queue, name: row.Name, wire: c.ids.Partition(row.ID),
		history: history,
	}
	if current {
		c.partitions[key] = p
		c.partByID[row.ID] = p
	}
	return p
}

// dropPartition forgets a partition whose row is gone.
func (c *catalog) dropPartition(p *partition) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.partByID[p.id] == p {
		delete(c.partByID, p.id)
	}
	if key := (partitionKey{p.queue, p.name}); c.partitions[key] == p { // there may be one made anew
		delete(c.partitions, key)
	}
}

// ensurePartitions returns the partitions, making those that are missing; those of a queue that is gone are left out.
// All queues are the tenant's. With ErrLimit it returns those that there are.
func (c *catalog) ensurePartitions(ctx context.Context, tenant uuid.UUID, keys []partitionKey) (map[partitionKey]*partition, error) {
	ctx = pg.OneHistory(ctx)
	out, err := c.findPartitions(ctx, keys)
	if err != nil || len(out) == len(keys) {
		return out, err
	}
	missing := make([]pg.PartitionName, 0, len(keys)-len(out))
	for _, key := range keys {
		if out[key] == nil {
			missing = append(missing, pg.PartitionName{Queue: key.queue, Name: key.name})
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
		out[partitionKey{row.Queue, row.Name}] = c.storePartition(pg.HistoryOf(ctx), row)
	}
	return out, nil
}

// fewQueues get their partitions one by one, so that one that is locked takes no turns of others. For more that would take too long.
const fewQueues = 50

// makeEach makes the partitions of each queue in its own turn.
func (c *catalog) makeEach(ctx context.Context, byQueue map[int64][]pg.PartitionName) (all []pg.Partition, err error) {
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

// findPartitions returns those of the partitions that exist. The keys differ.
func (c *catalog) findPartitions(ctx context.Context, keys []partitionKey) (map[partitionKey]*partition, error) {
	ctx = pg.OneHistory(ctx)
	out := make(map[partitionKey]*partition, len(keys))
	var missing []pg.PartitionName
	for _, key := range keys {
		if p := c.cachedPartition(key); p != nil {
			if err := pg.Rely(ctx, p.history); err != nil {
				return nil, err
			}
			out[key] = p
		} else {
			missing = append(missing, pg.PartitionName{Queue: key.queue, Name: key.name})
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
		out[partitionKey{row.Queue, row.Name}] = c.storePartition(pg.HistoryOf(ctx), row)
	}
	return out, nil
}

// partitionsByID returns those of the partitions that are remembered or exist.
func (c *catalog) partitionsByID(ctx context.Context, ids []int64) (map[int64]*partition, error) {
	ctx = pg.OneHistory(ctx)
	out := make(map[int64]*partition, len(ids))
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
		if err := pg.Rely(ctx, p.history); err != nil {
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
		out[row.ID] = c.storePartition(pg.HistoryOf(ctx), row)
	}
	return out, nil
}

// partition is a partition row and, for its lane alone, what is known of its log.
type partition struct {
	history pg.History // in which the row was read
	id      int64
	queue   int64
	name    string
	wire    uuid.UUID

	// CommitState belongs to package commit, which sets it at the first append.
	CommitState atomic.Value
}

type partitionKey struct {
	queue int64
	name  string
}

// dropDeletedPartitions forgets those of the cached partitions whose rows are gone.
func (c *catalog) dropDeletedPartitions(ctx context.Context, keys []partitionKey) error {
	cached := map[int64]*partition{}
	var ids []int64
	for _, key := range keys {
		if p := c.cachedPartition(key); p != nil {
			cached[p.id] = p
			ids = append(ids, p.id)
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
		c.dropPartition(p)
	}
	return nil
}

// CachedOwner returns the partition with the row ID and its queue. The queue is nil unless both are cached.
func (c *catalog) CachedOwner(partitionID int64) (*queue, *partition) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	p := c.partByID[partitionID]
	if p == nil {
		return nil, nil
	}
	return c.byID[p.queue], p
}
