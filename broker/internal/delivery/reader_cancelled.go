package delivery

import (
	"math"
	"slices"

	"waggle/broker/internal/delivery/store"
)

// cancelledPerQuery is how many cancellations of a partition are read at a time.
const cancelledPerQuery = 1024

// cancellations is what a transaction knows of the stored cancellations of one partition.
type cancellations struct {
	// first is the lowest unread offset among them, or -1. It comes with the position.
	first int64
	// offsets are all of them within known, in order.
	offsets []int64
	known   Span
}

func (r *reader) isCancelled(at store.Place) (bool, error) {
	stored := &r.partitions[at.Partition].cancellations
	if _, now := r.cancelled[at]; now || at.Offset == stored.first {
		return true, nil
	}
	if stored.first < 0 || at.Offset < stored.first {
		return false, nil
	}

	if at.Offset < stored.known.First || at.Offset >= stored.known.End {
		r.queries++
		offsets, err := store.ReadCancelled(r.ctx, r.tx, r.group.ID, at, cancelledPerQuery)
		if err != nil {
			return false, err
		}

		stored.offsets = offsets
		stored.known = Span{First: at.Offset, End: math.MaxInt64}
		if len(offsets) == cancelledPerQuery {
			stored.known.End = offsets[len(offsets)-1] + 1
		}
	}

	_, found := slices.BinarySearch(stored.offsets, at.Offset)
	return found, nil
}

func (r *reader) cancel(at store.Place) {
	if r.cancelled == nil {
		r.cancelled = map[store.Place]struct{}{}
	}
	r.cancelled[at] = struct{}{}
}
