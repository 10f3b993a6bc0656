package admin

import (
	"context"
	"time"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// openIndex tells open messages from settled ones. It maps each to the end of its live lease, or to the zero time.
type openIndex map[groupOffset]time.Time

type groupOffset struct{ group, partition, offset int64 }

// readOpenIndex returns the open messages in the ranges. Read the groups' cursors first: a message that a group had
// read by then, and that is not open now, is settled.
func readOpenIndex(ctx context.Context, db *pg.DB, ranges []store.GroupRange) (openIndex, error) {
	if len(ranges) == 0 {
		return nil, nil
	}

	rows, err := store.OpenWithin(ctx, db, ranges)
	if err != nil {
		return nil, err
	}

	index := openIndex{}
	for _, row := range rows {
		for offset := range memberOffsets(row.First, row.Members) {
			index[groupOffset{row.Group, row.Partition, offset}] = time.Time(moment(row.LeaseExpires))
		}
	}
	return index, nil
}
