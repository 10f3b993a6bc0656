package dispatch

import (
	"waggle/broker/internal/dispatch/readyset"
	"waggle/broker/internal/tail"
	"waggle/pg"
)

// If this broker's own cached appends are what a pop would get, its claim names them, and the database only verifies
// the cursors and the ends of the logs.

const (
	// maxCachedBytes bounds the segments of such a claim. A flush has hundreds of claims, and larger ones save nothing.
	maxCachedBytes = 256 << 10
	// uncachedAfterMismatch is how many claims of a set read the log after a cached one was wrong. Otherwise, the
	// partitions that a peer has consumed would each cost a claim.
	uncachedAfterMismatch = 64
	// MinPartialRecall is how many partitions a cached claim needs if it does not fill its batch. A few busy partitions
	// would usually have grown by the time that the claim runs.
	MinPartialRecall = 8
)

// cachedRun is what a cached claim takes from one partition.
type cachedRun struct {
	pg.Recalled
	segments []*tail.Entry
}

// findCached returns runs for the first of the entries, or nil if the claim must read the log.
func (m *partitionMode) findCached(c *Call, entries []*readyset.Entry) []cachedRun {
	if m.uncachedClaims > 0 {
		m.uncachedClaims--
		return nil
	}
	if !m.isPlain() || c.batch() <= 1 {
		return nil
	}

	entries, room := takeCertain(entries, int64(c.batch()))
	limit := m.partitionLimit(c)
	if room > 0 && len(entries) < MinPartialRecall || limit > 0 && len(entries) > limit {
		return nil
	}

	bytes := maxCachedBytes
	if c.req.MaxBytes > 0 {
		bytes = min(bytes, c.req.MaxBytes)
	}
	runs := make([]cachedRun, len(entries))
	for i, e := range entries {
		// Runs that leave room in the batch must reach the ends of their logs, to which peers may have added.
		run := &runs[i]
		run.Recalled = pg.Recalled{First: e.Next(), Last: e.Newest(), End: room > 0}
		if i == len(entries)-1 {
			run.Last += min(room, 0)
		}

		run.segments = m.d.partitions.segments.Recall(e.Partition().ID, run.First, run.Last, bytes)
		if len(run.segments) == 0 {
			return nil
		}
		for _, cached := range run.segments {
			run.Base, run.CreatedAt = cached.Base, cached.CreatedAt
			bytes -= cached.Segment.Size()
		}
	}
	return runs
}

// takeCertain returns the first entries that fill the batch, or all, and the room that they leave, which is negative if
// the last has more. It returns none if one of them is uncertain.
func takeCertain(entries []*readyset.Entry, batch int64) (_ []*readyset.Entry, room int64) {
	room = batch
	for i, e := range entries {
		if !e.IsCertain() {
			return nil, batch
		}
		room -= e.Backlog()
		if room <= 0 {
			return entries[:i+1], room
		}
	}
	return entries, room
}
