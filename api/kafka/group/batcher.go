package group

import (
	"context"
	"sync"

	"waggle/internal/lib/chans"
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
	chans.Signal(b.added)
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
