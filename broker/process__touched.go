package broker

import (
	"context"
	"sync"
	"time"

	"waggle/pg"
)

// touched gathers the partitions whose cursors moved here, for the statistics: they count what changed, and a cursor's
// move leaves no other trace that could be found without looking at all of them.
type touched struct {
	db *pg.DB

	mu         sync.Mutex // guards partitions
	partitions map[int64]struct{}
}

const (
	// maxTouched bounds the partitions that wait to be told of; beyond them the walk of the statistics finds them.
	maxTouched = 20_000
)

// newTouched starts flushing the marks in the background.
func newTouched(db *pg.DB, tasks *crew, timing *processTiming) *touched {
	t := &touched{db: db, partitions: map[int64]struct{}{}}
	tasks.Every(timing.TouchInterval, func(time.Time) {
		ctx, cancel := context.WithTimeout(tasks.context(), timing.Database)
		defer cancel()
		_ = t.FlushTouched(ctx) // the periodic recount finds what is lost here
	})
	return t
}

func (t *touched) add(partition int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.partitions) < maxTouched {
		t.partitions[partition] = struct{}{}
	}
}

func (t *touched) take() []int64 {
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
func (t *touched) FlushTouched(ctx context.Context) error {
	ids := t.take()
	if len(ids) == 0 {
		return nil
	}
	return t.db.Touch(ctx, ids)
}
