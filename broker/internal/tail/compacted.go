package tail

import "time"

// CompactedAge is how long a segment of a compacted queue is served from the cache, however often it is used.
const CompactedAge = 5 * time.Second

// maxCompacted bounds the set of compacted queues. Beyond it, every queue is treated as one.
const maxCompacted = 1 << 20

// MarkCompacted says that the queue's stored segments may lose records. Without a limit on their age, the cache could
// deliver an old value after compaction has removed the tombstone that deletes it.
func (c *Cache) MarkCompacted(queue int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.compacted == nil {
		c.compacted = map[int64]bool{}
	}
	if len(c.compacted) < maxCompacted {
		c.compacted[queue] = true
	}
}

// outdated reports whether an entry must be read again. The caller holds mu.
func (c *Cache) outdated(s *Entry) bool {
	compacted := c.compacted[s.queue] || len(c.compacted) >= maxCompacted
	return compacted && time.Since(s.added) > CompactedAge
}
