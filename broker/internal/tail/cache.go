package tail

import (
	"math"
	"slices"
	"sync"
	"time"

	"waggle/broker/segment"
	"waggle/pg"
)

// Cache holds decoded segments. It is safe for concurrent use.
type Cache struct {
	isCurrent func(pg.History) bool

	mu     sync.Mutex // guards everything below
	budget int
	bytes  int
	logs   map[int64][]*Entry // by base
	count  int
	// newest and oldest are the ends of the order in which segments were used last.
	newest, oldest *Entry
	ticks          uint32
	hits           uint64
	misses         uint64
	// compacted holds the queues whose entries expire.
	compacted map[int64]bool
}

// Entry is a decoded segment. Entries returned by a Cache are shared and must not be modified.
type Entry struct {
	queue     int64
	partition int64
	Base      int64
	CreatedAt time.Time
	Segment   segment.Segment
	IDs       []byte
	// writtenIn is the history of the database in which this broker wrote it, 0 if it was read.
	writtenIn pg.History
	// added is when the entry was cached.
	added time.Time
	// newer and older stand beside it in the order of use.
	newer, older *Entry
	used         uint32 // tick of the last use
}

// End returns the offset after the last record.
func (s *Entry) End() int64 { return s.Base + int64(s.Segment.Len()) }

func (s *Entry) cost() int { return s.Segment.Size() + len(s.IDs) + 160 }

// New returns a cache that holds up to budget bytes. It takes only segments of a history for which isCurrent is true,
// and must be cleared when that ends.
func New(budget int, isCurrent func(pg.History) bool) *Cache {
	c := &Cache{budget: budget, isCurrent: isCurrent}
	c.Clear()
	return c
}

// Clear evicts all entries.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.logs, c.newest, c.oldest, c.count, c.bytes = map[int64][]*Entry{}, nil, nil, 0, 0
}

// position finds where a segment with this base stands or would stand. It begins at the newest ones, where nearly all that is
// looked for is: a search by halves would fetch a dozen segments into the processor's caches that nobody uses.
func position(segments []*Entry, base int64) (int, bool) {
	low, high := 0, len(segments) // segments[:low] begin before base, segments[high:] do not
	for step := 1; high > 0; step *= 2 {
		at := max(high-step, 0)
		if segments[at].Base < base {
			low = at + 1
			break
		}
		high = at
	}
	for low < high {
		if at := int(uint(low+high) / 2); segments[at].Base < base {
			low = at + 1
		} else {
			high = at
		}
	}
	return low, low < len(segments) && segments[low].Base == base
}

// Add caches a segment that this broker has committed, unless it exceeds a quarter of the budget.
func (c *Cache) Add(
	queue, partition, base int64, createdAt time.Time, s segment.Segment, ids []byte, writtenIn pg.History,
) {
	entry := &Entry{partition: partition, Base: base, CreatedAt: createdAt, Segment: s, IDs: ids, writtenIn: writtenIn}
	c.insert(queue, entry, writtenIn)
}

// AddRead is Add for a stored segment that was read in the given history, and decoded as s.
func (c *Cache) AddRead(readIn pg.History, queue, partition int64, stored *pg.Segment, s segment.Segment) {
	entry := &Entry{partition: partition, Base: stored.Base, CreatedAt: stored.CreatedAt, Segment: s, IDs: stored.IDs}
	c.insert(queue, entry, readIn)
}

func (c *Cache) insert(queue int64, entry *Entry, history pg.History) {
	entry.queue, entry.added = queue, time.Now()
	if entry.cost() > c.budget/4 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isCurrent(history) {
		return
	}

	partition := entry.partition
	at, found := position(c.logs[partition], entry.Base)
	if found {
		c.remove(c.logs[partition][at])
	}
	c.logs[partition] = slices.Insert(c.logs[partition], at, entry)
	c.link(entry)
	c.count++
	c.bytes += entry.cost()
	for c.bytes > c.budget {
		c.remove(c.oldest)
	}
}

func (c *Cache) remove(s *Entry) {
	segments := c.logs[s.partition]
	if segments[0] == s { // as good as always: it is the oldest that go
		segments[0] = nil
		segments = segments[1:]
	} else if at, found := position(segments, s.Base); found {
		segments = slices.Delete(segments, at, at+1)
	}
	if len(segments) == 0 {
		delete(c.logs, s.partition)
	} else {
		c.logs[s.partition] = segments
	}
	c.unlink(s)
	c.count--
	c.bytes -= s.cost()
}

// link makes s the one that was used last.
func (c *Cache) link(s *Entry) {
	s.newer, s.older, s.used = nil, c.newest, c.ticks
	if c.newest != nil {
		c.newest.newer = s
	} else {
		c.oldest = s
	}
	c.newest = s
}

func (c *Cache) unlink(s *Entry) {
	if s.newer != nil {
		s.newer.older = s.older
	} else {
		c.newest = s.older
	}
	if s.older != nil {
		s.older.newer = s.newer
	} else {
		c.oldest = s.newer
	}
	s.newer, s.older = nil, nil
}

// Tick advances the cache's clock and evicts up to limit entries that were unused for more than maxIdle ticks.
func (c *Cache) Tick(maxIdle uint32, limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ticks++
	for left := limit; left > 0 && c.oldest != nil && c.ticks-c.oldest.used > maxIdle; left-- {
		c.remove(c.oldest)
	}
}

// Get returns the segment with this base offset and creation time.
func (c *Cache) Get(partition, base int64, createdAt time.Time) (*Entry, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	segments := c.logs[partition]
	at, found := position(segments, base)
	if !found || !segments[at].CreatedAt.Equal(createdAt) || c.outdated(segments[at]) {
		c.misses++
		return nil, false
	}
	c.hits++
	c.unlink(segments[at])
	c.link(segments[at])
	return segments[at], true
}

// Holding returns the cached segment that contains the offset, or nil.
func (c *Cache) Holding(partition, offset int64) *Entry {
	c.mu.Lock()
	defer c.mu.Unlock()

	segments := c.logs[partition]
	at, found := position(segments, offset)
	if !found {
		at--
	}
	if at < 0 || offset >= segments[at].End() || c.outdated(segments[at]) {
		return nil
	}

	c.hits++
	c.unlink(segments[at])
	c.link(segments[at])
	return segments[at]
}

// maxRun bounds how far back Run looks for the beginning of what is newest.
const maxRun = 1024

// Run returns the contiguous cached range that PostgreSQL need not send for a claim of records starting at offset next.
// If the start is unknown (next < 0), it returns the newest range. Both results are math.MaxInt64 if there is none.
func (c *Cache) Run(partition, next int64, records int) (from, to int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	segments := c.logs[partition]
	if len(segments) == 0 {
		return math.MaxInt64, math.MaxInt64
	}
	if next < 0 {
		i := len(segments) - 1
		for i > 0 && segments[i-1].End() == segments[i].Base && len(segments)-i < maxRun {
			i--
		}
		return segments[i].Base, segments[len(segments)-1].End()
	}
	i, found := position(segments, next)
	if !found {
		i--
	}
	if i < 0 || next >= segments[i].End() {
		return math.MaxInt64, math.MaxInt64
	}
	j := i
	for j+1 < len(segments) && segments[j].End() == segments[j+1].Base && segments[j].End() < next+int64(records) {
		j++
	}
	return segments[i].Base, segments[j].End()
}

// Recall returns the segments that hold offsets first to last. It returns nil if they exceed bytes, or unless this broker wrote
// all of them in one database history: only then does finding the last one in the log prove that the others are there.
func (c *Cache) Recall(partition, first, last int64, bytes int) (run []*Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	segments := c.logs[partition]
	i, found := position(segments, first)
	if !found {
		i--
	}
	for next := first; next <= last; i++ {
		if i < 0 || i == len(segments) {
			return nil
		}
		s := segments[i]
		if s.Base > next || s.End() <= next || s.writtenIn == 0 || len(run) > 0 && s.writtenIn != run[0].writtenIn {
			return nil
		}
		if bytes -= s.Segment.Size(); bytes < 0 || c.outdated(s) {
			return nil
		}
		run, next = append(run, s), s.End()
	}
	return run
}

// CountHits records that segments returned by Recall were used.
func (c *Cache) CountHits(segments int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hits += uint64(segments)
}

// Stats returns the current size and the cumulative hit and miss counts.
func (c *Cache) Stats() (bytes, segments int, hits, misses uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes, c.count, c.hits, c.misses
}
