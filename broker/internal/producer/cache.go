package producer

import (
	"math"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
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
	entries *simplelru.LRU[Key, *cached]
	bytes   int
}

type cached struct {
	state *State
	made  time.Time
	bytes int
}

// NewCache returns a cache of about limit bytes.
func NewCache(limit int) *Cache {
	c := &Cache{limit: limit}
	removed := func(_ Key, entry *cached) { c.bytes -= entry.bytes }
	c.entries, _ = simplelru.NewLRU(math.MaxInt, removed) // it fails only for a size below 1
	return c
}

// Get returns a state, which is empty if there was none, or if it has not caught up with its log for too long.
func (c *Cache) Get(key Key, now time.Time) *State {
	c.mu.Lock()
	defer c.mu.Unlock()

	entry, found := c.entries.Get(key)
	if !found || entry.outdated(now) {
		c.entries.Remove(key)
		entry = &cached{state: NewState(key.Window), made: now}
		c.entries.Add(key, entry)
	}

	c.bytes -= entry.bytes
	entry.bytes = entry.state.bytes()
	c.bytes += entry.bytes

	for c.bytes > c.limit && c.entries.Len() > 1 {
		c.entries.RemoveOldest()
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
		_, oldest, found := c.entries.GetOldest()
		if !found || !oldest.outdated(now) {
			return
		}
		c.entries.RemoveOldest()
	}
}
