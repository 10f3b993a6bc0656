package store

import (
	"github.com/google/uuid"

	"waggle/internal/domain/jobinfo"
	"waggle/pg"
)

// Dropped is a range of jobs that a group has passed unprocessed.
type Dropped struct {
	// Place is the first of them.
	Place
	// End is the offset after the last.
	End int64
	// Reason is empty if their messages are gone. The database then finds it.
	Reason jobinfo.Reason
}

// QueueDropped records the ranges of a locked group when the bundle commits.
func QueueDropped(tx *pg.BundleTx, group int64, ranges []Dropped) {
	places := make([]Place, len(ranges))
	ends := make([]int64, len(ranges))
	reasons := make([]string, len(ranges))
	for i, r := range ranges {
		places[i], ends[i], reasons[i] = r.Place, r.End, string(r.Reason)
	}

	partitions, firsts := placeColumns(places)
	tx.Queue(statements.Text("insert_dropped"), group, partitions, firsts, ends, reasons)
}

// QueueDeferred records the place of each message ID when the bundle commits.
func QueueDeferred(tx *pg.BundleTx, ids []uuid.UUID, places []Place) {
	partitions, offsets := placeColumns(places)
	tx.Queue(statements.Text("insert_deferred"), ids, partitions, offsets)
}
