package catalog

import (
	"context"

	"waggle/pg"
)

// These lookups share their statements with concurrent ones. They are for consumers, which all return at once after a
// restart. Pushes do not use them, because a push with a spool must not wait for a read that waits out an outage.

// FindShared is Find with a shared statement.
func (c *Catalog) FindShared(ctx context.Context, key QueueKey) (*Queue, error) {
	if q := c.Cached(key); q != nil {
		return q, pg.Rely(ctx, q.History)
	}
	return c.RefreshShared(ctx, key)
}

// RefreshShared is Refresh with a shared statement.
func (c *Catalog) RefreshShared(ctx context.Context, key QueueKey) (*Queue, error) {
	return c.queueReads.Get(ctx, key)
}

// FindPartitionShared returns a partition from the cache or a shared statement, or nil if it does not exist.
func (c *Catalog) FindPartitionShared(ctx context.Context, key PartitionKey) (*Partition, error) {
	if p := c.CachedPartition(key); p != nil {
		return p, pg.Rely(ctx, p.History)
	}
	return c.partitionReads.Get(ctx, key)
}

// refreshAll is Refresh for each key.
func (c *Catalog) refreshAll(ctx context.Context, keys []QueueKey) ([]*Queue, error) {
	ctx = pg.OneHistory(ctx)
	before := map[QueueKey]*Queue{}
	generations := map[QueueKey]uint64{}
	var names []pg.QueueName
	for _, key := range keys {
		if _, asked := before[key]; !asked {
			before[key], generations[key] = c.Cached(key), c.generation(key)
			names = append(names, pg.QueueName(key))
		}
	}

	rows, err := c.db.FindQueues(ctx, names)
	if err != nil {
		return nil, err
	}
	found := map[QueueKey]*Queue{}
	for _, row := range rows {
		key := QueueKey{row.Tenant, row.Name}
		found[key] = c.store(pg.HistoryOf(ctx), row, generations[key])
	}

	for key, cached := range before {
		if cached != nil && found[key] == nil {
			c.Evict(cached)
		}
	}
	return inOrder(keys, found), nil
}

func (c *Catalog) readPartitions(ctx context.Context, keys []PartitionKey) ([]*Partition, error) {
	found, err := c.FindPartitions(ctx, keys)
	return inOrder(keys, found), err
}

func inOrder[K comparable, V any](keys []K, found map[K]V) []V {
	values := make([]V, len(keys))
	for i, key := range keys {
		values[i] = found[key]
	}
	return values
}
