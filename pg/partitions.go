package pg

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
)

// maxSeededGroups bounds the cursors that are made together with a partition.
const maxSeededGroups = 16

// PartitionName identifies a partition within a queue row.
type PartitionName struct {
	Queue int64
	Name  string
}

// Partition is a partition row.
type Partition struct {
	ID    int64
	Queue int64
	Name  string
	// Extent is nil unless the partition was looked up by its name.
	Extent *Extent
	// Made says that this call of EnsurePartitions has created it.
	Made bool
}

// Extent is the offsets that the segments of a partition covered at some moment.
type Extent struct {
	// First is the base of the first segment, and End the offset after the last. Both are 0 if there is none.
	First, End int64
	// ReadAt is that moment, by this process's clock.
	ReadAt time.Time
}

// EnsurePartitions makes the partitions that are missing and returns all whose queue still exists, in no order. It also
// makes their cursors for registered groups, all in one round trip.
func (d *DB) EnsurePartitions(ctx context.Context, partitions []PartitionName) ([]Partition, error) {
	return d.EnsurePartitionsBelow(ctx, partitions, 0)
}

// EnsurePartitionsBelow is EnsurePartitions that makes nothing unless the installation is sure to have fewer partitions
// than the bound. It tells from their IDs, without counting. A bound of 0 means none.
func (d *DB) EnsurePartitionsBelow(
	ctx context.Context, partitions []PartitionName, bound int64,
) (found []Partition, err error) {
	slices.SortFunc(partitions, func(a, b PartitionName) int {
		return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Name, b.Name))
	})
	queues, names := splitPartitionNames(partitions)

	var made []int64
	err = d.WriteIdempotent(ctx, func(batch *pgx.Batch) {
		create := batch.Queue(statement("ensure_partitions"), queues, names, maxSeededGroups, bound)
		create.Query(collectInto(&made, pgx.RowTo[int64]))
		batch.Queue(statement("find_partitions"), queues, names).Query(collectInto(&found, scanWithExtent))
	})
	if err != nil {
		return nil, fmt.Errorf("create partitions: %w", err)
	}

	slices.Sort(made)
	for i := range found {
		_, found[i].Made = slices.BinarySearch(made, found[i].ID)
	}
	return found, nil
}

// FindPartitions returns those of the partitions that exist.
func (d *DB) FindPartitions(ctx context.Context, partitions []PartitionName) ([]Partition, error) {
	queues, names := splitPartitionNames(partitions)
	return collect(ctx, patient{d, d.probes}, "find_partitions", scanWithExtent, queues, names)
}

// PartitionsByID returns those of the partitions that still exist.
func (d *DB) PartitionsByID(ctx context.Context, ids []int64) ([]Partition, error) {
	return collect(ctx, patient{d, d.probes}, "partitions_by_id", scanPartition, ids)
}

func scanPartition(row pgx.CollectableRow) (p Partition, err error) {
	err = row.Scan(&p.ID, &p.Queue, &p.Name)
	return p, err
}

func scanWithExtent(row pgx.CollectableRow) (p Partition, err error) {
	p.Extent = &Extent{ReadAt: time.Now()}
	err = row.Scan(&p.ID, &p.Queue, &p.Name, &p.Extent.First, &p.Extent.End)
	return p, err
}

func splitPartitionNames(partitions []PartitionName) (queues []int64, names []string) {
	queues, names = make([]int64, len(partitions)), make([]string, len(partitions))
	for i, p := range partitions {
		queues[i], names[i] = p.Queue, p.Name
	}
	return queues, names
}
