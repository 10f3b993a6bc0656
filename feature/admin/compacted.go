package admin

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/google/uuid"

	"waggle/feature/admin/store"
	"waggle/pg"
)

// removalBatch is how many bodies removals reads in one round trip, within readBytes.
const removalBatch = 64

// removals finds the removed records in a page of segments. Only a body says which they are, so it reads bodies on
// demand, and only those of compacted queues.
type removals struct {
	reader *Reader
	page   []store.SegmentRef
	// queues maps each compacted partition to its queue.
	queues map[int64]int64
	// flags holds, by index into the page, the result for each segment that has been read.
	flags map[int][]bool
}

func (r *Reader) newRemovals(ctx context.Context, tenant uuid.UUID, page []store.SegmentRef) (*removals, error) {
	partitions := make([]int64, len(page))
	for i := range page {
		partitions[i] = page[i].Partition
	}
	places, err := r.db.MessagePlaces(ctx, tenant, partitions)
	if err != nil {
		return nil, err
	}

	found := &removals{reader: r, page: page, queues: map[int64]int64{}, flags: map[int][]bool{}}
	for i := range places {
		var options struct {
			EverCompacted bool `json:"everCompacted"`
		}
		if err := json.Unmarshal(places[i].Options, &options); err != nil {
			return nil, fmt.Errorf("read queue options: %w", err)
		}
		if options.EverCompacted {
			found.queues[places[i].PartitionID] = places[i].QueueID
		}
	}
	return found, nil
}

// of returns a flag for each record of the page's i-th segment. It is nil if the queue is not compacted, or the
// segment cannot be opened.
func (r *removals) of(ctx context.Context, bodies *bodyReader, i int) ([]bool, error) {
	if _, compacted := r.queues[r.page[i].Partition]; !compacted {
		return nil, nil
	}

	if _, done := r.flags[i]; !done {
		if err := r.readFrom(ctx, bodies, i); err != nil {
			return nil, err
		}
	}
	return r.flags[i], nil
}

// readFrom reads the next batch of compacted segments, starting with the page's segment first.
func (r *removals) readFrom(ctx context.Context, bodies *bodyReader, first int) error {
	var indexes []int
	var batch []store.SegmentRef
	size := 0
	for i := first; i < len(r.page) && len(batch) < removalBatch && size < readBytes; i++ {
		if _, compacted := r.queues[r.page[i].Partition]; compacted {
			indexes, batch = append(indexes, i), append(batch, r.page[i])
			size += r.page[i].Bytes
		}
	}

	stored, err := r.reader.db.ReadSegments(ctx, segmentPlaces(batch))
	if err != nil {
		return err
	}

	bodies.resolve(ctx, stored) // a segment that stays unreadable is listed with its error
	clear(r.flags)
	for k, i := range indexes {
		r.flags[i] = r.flagsOf(batch[k].Partition, &stored[k])
	}
	return nil
}

func (r *removals) flagsOf(partition int64, stored *pg.Segment) []bool {
	opened, err := r.reader.openSegment(r.queues[partition], partition, stored)
	if err != nil {
		return nil // showSegment lists its messages without their content
	}

	flags := make([]bool, opened.Len())
	for i := range flags {
		flags[i] = opened.Removed(i)
	}
	return flags
}

// markCompacted sets Compacted and Removed if compaction has removed the message, which may be nil.
func (r *Reader) markCompacted(ctx context.Context, queue, partition int64, m *DeliveryMessage) error {
	if m == nil || m.Removed {
		return nil
	}

	stored, found, err := store.SegmentAt(ctx, r.db, partition, m.Offset)
	if err != nil || !found {
		return err
	}

	m.Compacted = stored.Body == nil
	if !m.Compacted && r.resolveOne(ctx, &stored, decorationWait) == nil {
		opened, err := r.openRecord(queue, partition, &stored, int(m.Offset-stored.Base))
		m.Compacted = err == nil && opened.Removed(0) // tryToOpen reports what cannot be opened
	}
	m.Removed = m.Compacted
	return nil
}
