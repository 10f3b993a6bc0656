package producer

import (
	"container/list"
	"sync"
	"time"
)

// maxIdle is how long an unused state is kept. It is well below the shortest window, so that retention and compaction
// cannot have removed batches that a state has yet to read.
const maxIdle = 5 * time.Minute

// Key names a state.
type Key struct {
	// Epoch counts the histories of the database. Another history may have another log under the same ID.
	Epoch int64
	// Partition is the ID of the partition's row.
	Partition int64
	// Window is how long a producer is kept after its last batch.
	Window time.Duration
}

// Cache holds the states that were used last. It is safe for concurrent use.
type Cache struct {
	limit int

	mu      sync.Mutex // guards everything below
	entries map[Key]*list.Element
	// order has the most recently used entry first.
	order list.List
	bytes int
}

type cached struct {
	key   Key
	state *State
	made  time.Time
	bytes int
}

// NewCache returns a cache of about limit bytes.
func NewCache(limit int) *Cache {
	return &Cache{limit: limit, entries: map[Key]*list.Element{}}
}

// Get returns a state, which is empty if there was none, or if it has not caught up with its log for too long.
func (c *Cache) Get(key Key, now time.Time) *State {
	c.mu.Lock()
	defer c.mu.Unlock()

	element := c.entries[key]
	if element != nil && element.Value.(*cached).outdated(now) {
		c.remove(element)
		element = nil
	}
	if element == nil {
		element = c.order.PushFront(&cached{key: key, state: NewState(key.Window), made: now})
		c.entries[key] = element
	}

	entry := element.Value.(*cached)
	c.bytes -= entry.bytes
	entry.bytes = entry.state.bytes()
	c.bytes += entry.bytes
	c.order.MoveToFront(element)

	for c.bytes > c.limit && c.order.Back() != element {
		c.remove(c.order.Back())
	}
	return entry.state
}

// outdated counts from the creation of a state until it first reaches the end of its log.
func (e *cached) outdated(now time.Time) bool {
	_, current := e.state.Head()
	return now.Sub(current) > maxIdle && now.Sub(e.made) > maxIdle
}

// Trim evicts some of the states that Get would replace.
func (c *Cache) Trim(now time.Time, most int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for range most {
		last := c.order.Back()
		if last == nil || !last.Value.(*cached).outdated(now) {
			return
		}
		c.remove(last)
	}
}

func (c *Cache) remove(element *list.Element) {
	entry := c.order.Remove(element).(*cached)
	delete(c.entries, entry.key)
	c.bytes -= entry.bytes
}
