package chans

import "sync"

// Watchers has the channels that wait for events, by key. The zero value has none. It is safe for concurrent use.
type Watchers[K comparable] struct {
	mu    sync.Mutex // guards byKey
	byKey map[K]map[chan struct{}]struct{}
}

// Add makes Notify signal the channel, which needs a buffer. The caller must call stop.
func (w *Watchers[K]) Add(key K, channel chan struct{}) (stop func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byKey == nil {
		w.byKey = map[K]map[chan struct{}]struct{}{}
	}
	if w.byKey[key] == nil {
		w.byKey[key] = map[chan struct{}]struct{}{}
	}

	w.byKey[key][channel] = struct{}{}
	return func() { w.remove(key, channel) }
}

func (w *Watchers[K]) remove(key K, channel chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.byKey[key], channel)
	if len(w.byKey[key]) == 0 {
		delete(w.byKey, key)
	}
}

// Notify signals the channels of a key. It does not block.
func (w *Watchers[K]) Notify(key K) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for channel := range w.byKey[key] {
		Signal(channel)
	}
}
