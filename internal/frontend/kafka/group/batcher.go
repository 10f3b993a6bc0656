package group

import (
	"context"
	"sync"
)

// batcher collects the items that arrive while a loop is busy with earlier ones. A connection adds one at a time.
type batcher[T any] struct {
	added chan struct{}

	mu    sync.Mutex // guards items
	items []T
}

func newBatcher[T any]() *batcher[T] { return &batcher[T]{added: make(chan struct{}, 1)} }

func (b *batcher[T]) add(item T) {
	b.mu.Lock()
	b.items = append(b.items, item)
	b.mu.Unlock()
	signal(b.added)
}

// take waits for items and removes them all. It returns nil when ctx has ended.
func (b *batcher[T]) take(ctx context.Context) []T {
	for ctx.Err() == nil {
		b.mu.Lock()
		items := b.items
		b.items = nil
		b.mu.Unlock()
		if len(items) > 0 {
			return items
		}

		select {
		case <-b.added:
		case <-ctx.Done():
		}
	}
	return nil
}

// signal fills a channel of one slot, unless it is full.
func signal(bell chan<- struct{}) {
	select {
	case bell <- struct{}{}:
	default:
	}
}
