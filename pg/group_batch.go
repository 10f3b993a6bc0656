package pg

import (
	"context"
	"fmt"
	"time"
)

// GroupKey identifies a consumer group within a queue row.
type GroupKey struct {
	Queue int64
	Name  string
}

// FindGroups returns each group at the index of its key. One without a row has the ID 0.
func (d *DB) FindGroups(ctx context.Context, keys []GroupKey) ([]Group, error) {
	if len(keys) == 1 {
		group, _, err := d.FindGroup(ctx, keys[0].Queue, keys[0].Name)
		return []Group{group}, err
	}

	queues, names := make([]int64, len(keys)), make([]string, len(keys))
	for i, key := range keys {
		queues[i], names[i] = key.Queue, key.Name
	}

	groups := make([]Group, len(keys))
	var row groupColumns
	var index int
	err := forEach(ctx, d.probes, "find_groups", []any{queues, names}, append(row.targets(), &index), func() error {
		groups[index] = row.result()
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("find groups: %w", err)
	}
	return groups, nil
}

// ReadySet is what ReadySets has found for one group.
type ReadySet struct {
	Partitions []Readiness
	// Incomplete says that the queue may have more partitions than were read.
	Incomplete bool
}

// ReadySets is the first ReadyPage for each pair of a queue and a group at the same index.
func (d *DB) ReadySets(ctx context.Context, queues, groups []int64, limit int) ([]ReadySet, error) {
	sets := make([]ReadySet, len(groups))
	var r Readiness
	var index, remaining int64
	columns := []any{&index, &r.Partition, &r.Name, &remaining}
	err := forEach(ctx, d.probes, "ready_sets", []any{queues, groups, limit}, columns, func() error {
		if r.Partition == 0 {
			sets[index].Incomplete = true
			return nil
		}
		r.LeaseRemaining = time.Duration(remaining) * time.Millisecond
		sets[index].Partitions = append(sets[index].Partitions, r)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read ready sets: %w", err)
	}
	return sets, nil
}
