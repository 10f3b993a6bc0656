package process

import (
	"context"
	"sync"
	"time"

	"waggle/pg"
)

const (
	// maxBatch bounds the keys of one read.
	maxBatch = 256
	// batchReads is how many reads run before further keys are collected.
	batchReads = 2
	// maxCollect bounds how long they are collected, so that slow reads do not hold up all others.
	maxCollect = 250 * time.Millisecond
)

// Batcher lets concurrent lookups share a statement. After a restart, thousands arrive at once. A lone lookup does not
// wait, and every result comes from a read that began after its lookup, in the history that its context is bound to.
type Batcher[K, V any] struct {
	read    func(context.Context, []K) ([]V, error)
	reading chan struct{}

	mu         sync.Mutex // guards collecting, and the keys of its batches
	collecting map[pg.History]*batch[K, V]
}

// batch is read by its first lookup, with that one's context.
type batch[K, V any] struct {
	keys []K
	// done is closed once the rest is set. If the first lookup has given up, answered is false.
	done     chan struct{}
	answered bool
	history  pg.History
	values   []V
	err      error
}

// NewBatcher takes a function that returns a value for each key, in order. Keys may repeat.
func NewBatcher[K, V any](read func(context.Context, []K) ([]V, error)) *Batcher[K, V] {
	return &Batcher[K, V]{read: read, reading: newSemaphore(batchReads), collecting: map[pg.History]*batch[K, V]{}}
}

// Get returns the value of the key. Like a statement, it binds a context from pg.OneHistory.
func (b *Batcher[K, V]) Get(ctx context.Context, key K) (value V, err error) {
	history := pg.HistoryOf(ctx)
	for {
		joined, index := b.join(history, key)
		if index == 0 {
			b.run(pg.InHistory(ctx, history), joined)
		} else {
			select {
			case <-joined.done:
			case <-ctx.Done():
				return value, ctx.Err()
			}
		}

		switch {
		case index > 0 && !joined.answered:
		case joined.err != nil:
			return value, joined.err
		default:
			return joined.values[index], pg.Rely(ctx, joined.history)
		}
	}
}

func (b *Batcher[K, V]) join(history pg.History, key K) (joined *batch[K, V], index int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	joined = b.collecting[history]
	if joined == nil || len(joined.keys) == maxBatch {
		joined = &batch[K, V]{done: make(chan struct{}), history: history}
		b.collecting[history] = joined
	}
	joined.keys = append(joined.keys, key)
	return joined, len(joined.keys) - 1
}

func (b *Batcher[K, V]) run(ctx context.Context, own *batch[K, V]) {
	defer close(own.done)
	select {
	case b.reading <- struct{}{}:
		defer func() { <-b.reading }()
	case <-time.After(maxCollect):
	case <-ctx.Done():
	}

	b.mu.Lock()
	if b.collecting[own.history] == own {
		delete(b.collecting, own.history)
	}
	b.mu.Unlock()

	own.values, own.err = b.read(ctx, own.keys)
	own.history = pg.HistoryOf(ctx)
	own.answered = own.err == nil || ctx.Err() == nil
}
