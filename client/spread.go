package client

import (
	"slices"
	"strconv"

	"waggle/internal/domain/keyhash"
)

// spreadPartitions is the number of partitions that a Stream uses for messages without a key or partition.
const spreadPartitions = 16

// needsSpreading reports whether the item comes from a Stream and has only its transaction ID to select a partition.
func (i *Item) needsSpreading() bool {
	return i.fromStream && i.TransactionID != "" && !i.hasKey() && i.Partition == ""
}

func (i *Item) hasKey() bool { return i.Key != "" || i.Wire != nil && i.Wire.Key != nil }

// partition returns the partition that a request names for the item. Deduplication is per partition, so every way of
// sending uses this, and the result must stay the same in every release.
func (i *Item) partition() string {
	if !i.needsSpreading() {
		return i.Partition
	}
	return strconv.Itoa(keyhash.Partition([]byte(i.TransactionID), spreadPartitions))
}

// withPartitions applies Item.partition to the items, and leaves the caller's slice unchanged.
func withPartitions(items []Item) []Item {
	if !slices.ContainsFunc(items, func(item Item) bool { return item.needsSpreading() }) {
		return items
	}

	items = slices.Clone(items)
	for i := range items {
		items[i].Partition = items[i].partition()
	}
	return items
}
