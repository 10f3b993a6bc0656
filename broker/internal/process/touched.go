package process

import (
	"context"
	"sync"
	"time"

	"waggle/pg"
)

// Touched collects the partitions whose cursors have moved. The statistics could otherwise find them only by reading
// every cursor.
type Touched struct {
	db *pg.DB

	mu         sync.Mutex // guards partitions
	partitions map[int64]struct{}
}

const (
	// maxTouched bounds the partitions that wait to be told of; beyond them the walk of the statistics finds them.
	maxTouched = 20_000
)

// NewTouched starts flushing the marks in the background.
func NewTouched(db *pg.DB, tasks *Tasks, timing *Timing) *Touched {
	t := &Touched{db: db, partitions: map[int64]struct{}{}}
	tasks.Every(timing.TouchInterval, func(time.Time) {
		ctx, cancel := context.WithTimeout(tasks.Context(), timing.Database)
		defer cancel()
		_ = t.FlushTouched(ctx) // the periodic recount finds what is lost here
	})
	return t
}

// Add marks a partition by its row ID. Beyond 20,000 pending marks, it leaves the partition to the periodic recount.
func (t *Touched) Add(partition int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.partitions) < maxTouched {
		t.partitions[partition] = struct{}{}
	}
}

func (t *Touched) take() []int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.partitions) == 0 {
		return nil
	}
	ids := make([]int64, 0, len(t.partitions))
	for id := range t.partitions {
		ids = append(ids, id)
	}
	clear(t.partitions)
	return ids
}

// FlushTouched tells the statistics which partitions' cursors have moved here.
func (t *Touched) FlushTouched(ctx context.Context) error {
	ids := t.take()
	if len(ids) == 0 {
		return nil
	}
	return t.db.Touch(ctx, ids)
}
