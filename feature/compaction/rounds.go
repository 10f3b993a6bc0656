package compaction

import (
	"context"
	"slices"
	"time"

	"waggle/feature/compaction/store"
	"waggle/pg"
)

// With many indexes, each adds this much to the time between two full rounds, and between two sweeps of an idle one.
const roundPausePerIndex, sweepPausePerIndex = pollInterval / indexPage, sweepPause / 500

// rounds keeps the cost of idle queues from growing with their number. A full round visits every index, and finds
// new compacted queues. With more than a page of indexes, short rounds run between the full ones. They visit only the
// indexes that have new messages, or that had work in the round before.
type rounds struct {
	short  bool
	fullAt time.Time
	// indexes is the number that the last full round has visited, and visited that of this round so far.
	indexes, visited int
	// busy are the indexes that had work in this round, and listed those that a short round visits.
	busy, listed []int64
}

// page returns the next indexes of the round, and whether they are the last.
func (r *rounds) page(ctx context.Context, db *pg.DB, after int64) ([]store.Work, bool, error) {
	if !r.short {
		page, err := store.ListWork(ctx, db, after, indexPage)
		return page, len(page) < indexPage, err
	}

	if after == 0 {
		behind, err := store.BehindIndexes(ctx, db)
		if err != nil {
			return nil, false, err
		}
		r.listed = append(r.listed, behind...)
		slices.Sort(r.listed)
	}

	next, _ := slices.BinarySearch(r.listed, after+1)
	if next == len(r.listed) {
		return nil, true, nil
	}
	page, err := store.ListWork(ctx, db, r.listed[next]-1, 1)
	return page, len(page) == 0, err
}

// finish decides the kind of the next round.
func (r *rounds) finish() {
	if !r.short {
		// A round that has met new indexes may have left further queues without one.
		if r.visited <= r.indexes {
			r.fullAt = time.Now().Add(time.Duration(r.visited) * roundPausePerIndex)
		}
		r.indexes = r.visited
	}

	r.short = r.indexes > indexPage && time.Now().Before(r.fullAt)
	r.listed, r.busy = r.busy, nil
	r.visited = 0
}

// sweepPause returns the time between two sweeps of an idle index.
func (r *rounds) sweepPause() time.Duration {
	return max(sweepPause, time.Duration(r.indexes)*sweepPausePerIndex)
}
