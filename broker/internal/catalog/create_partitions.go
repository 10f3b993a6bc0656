package catalog

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"waggle/pg"
)

const (
	// fewPartitions of one queue may be created without looking for them first.
	fewPartitions = 16
	// fewQueues get their partitions one by one, so that one that is locked takes no turns of others. For more that
	// would take too long.
	fewQueues = 50
)

// EnsurePartitions returns partitions of the tenant's queues, and creates the missing ones. It omits those of deleted
// queues. With ErrLimit it also returns those that exist.
func (c *Catalog) EnsurePartitions(
	ctx context.Context, tenant uuid.UUID, keys []PartitionKey,
) (map[PartitionKey]*Partition, error) {
	ctx = pg.OneHistory(ctx)
	out, missing, err := c.cachedPartitions(ctx, keys)
	if err != nil || len(missing) == 0 {
		return out, err
	}

	rows, hasTried, err := c.findOrMake(ctx, tenant, missing)
	if !hasTried {
		rows, err = c.db.FindPartitions(ctx, missing)
	}
	if err != nil {
		return nil, err
	}
	c.storePartitions(ctx, rows, out)

	missing = slices.DeleteFunc(missing, func(p pg.PartitionName) bool {
		return out[PartitionKey{p.Queue, p.Name}] != nil
	})
	if len(missing) == 0 {
		return out, nil
	}
	if err := c.limits.Admit(ctx, tenant, pg.TenantCounts{Partitions: int64(len(missing))}); err != nil {
		return out, err
	}

	rows, err = c.makePartitions(ctx, missing)
	if err != nil {
		return nil, err
	}
	c.storePartitions(ctx, rows, out)
	return out, nil
}

// findOrMake takes one round trip, whether or not the partitions exist. It makes none if the tenant's limit may matter.
// It does nothing if it would have to wait for a slot, which a partition that exists does not need.
func (c *Catalog) findOrMake(
	ctx context.Context, tenant uuid.UUID, names []pg.PartitionName,
) (rows []pg.Partition, hasTried bool, err error) {
	queue := names[0].Queue
	isElsewhere := func(name pg.PartitionName) bool { return name.Queue != queue }
	if len(names) > fewPartitions || slices.ContainsFunc(names, isElsewhere) {
		return nil, false, nil
	}

	var bound int64
	if !c.limits.HasRoom(tenant) {
		bound = c.limits.SafeTotal()
		if bound <= 0 {
			return nil, false, nil
		}
	}

	hasTried = c.slots.TryForQueue(c.activities.Of(queue), func() {
		rows, err = c.db.EnsurePartitionsBelow(ctx, names, bound)
	})
	for _, row := range rows {
		if row.Made {
			c.limits.Created(tenant, 1)
		}
	}
	return rows, hasTried, err
}

// makePartitions waits for its slots.
func (c *Catalog) makePartitions(ctx context.Context, names []pg.PartitionName) (all []pg.Partition, err error) {
	byQueue := map[int64][]pg.PartitionName{}
	for _, name := range names {
		byQueue[name.Queue] = append(byQueue[name.Queue], name)
	}
	if len(byQueue) > fewQueues {
		err = c.slots.ForManyQueues(ctx, func() (err error) {
			all, err = c.db.EnsurePartitions(ctx, names)
			return err
		})
		return all, err
	}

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
