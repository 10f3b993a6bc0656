// Package holdback times the waits that count from an append when the append times are of no use: a queue's
// delayedProcessing, windowBuffer and deduplication window.
//
// Append times never fall within a partition. After the database's clock has been set back they lie in the future, and
// later messages inherit them until the clock has caught up. They cannot be corrected, because message IDs, caches and
// the positions of readers contain them. So a broker that finds such a time notes where the log ends, and measures the
// wait from then on its monotonic clock. No message is early, and none waits more than about twice the duration after a
// broker has found it. Losing the notes only restarts the wait.
package holdback

import (
	"maps"
	"sync"
	"time"
)

const (
	// Slack is how far an append time may lie in the future before it counts as wrong.
	Slack = time.Second
	// keepFor is how long unused notes are kept after their wait has ended.
	keepFor = time.Hour
)

// Notes holds what a broker has seen of such partitions. The zero value is ready for concurrent use.
type Notes struct {
	mu          sync.Mutex // guards what follows
	byPartition map[int64]*partition
	sweptAt     time.Time
}

// sighting says that the messages below end existed at a moment. The zero value says nothing.
type sighting struct {
	end int64
	at  time.Time
}

func (s sighting) remaining(wait time.Duration) time.Duration { return max(wait-time.Since(s.at), 0) }

// releasedEnd returns end once the wait is over, and 0 until then.
func (s sighting) releasedEnd(wait time.Duration) int64 {
	if s.remaining(wait) > 0 {
		return 0
	}
	return s.end
}

type partition struct {
	// newer is replaced only when its delay is over, and then becomes older.
	older, newer sighting
	// last is the first sighting of the current end.
	last      sighting
	keepUntil time.Time
}

func (p *partition) see(end int64) {
	if end > p.last.end {
		p.last = sighting{end: end, at: time.Now()}
	}
}

// advance makes the last sighting the one that is waited for, once the wait for the previous one is over.
func (p *partition) advance(delay time.Duration) {
	if p.last.end > p.newer.end && p.newer.remaining(delay) == 0 {
		p.older, p.newer = p.newer, p.last
	}
}

func (p *partition) delayedEnd(delay time.Duration) int64 {
	return max(p.older.releasedEnd(delay), p.newer.releasedEnd(delay), p.last.releasedEnd(delay))
}

// Delay notes that the log ends before end. It returns 0 if the message at the offset has waited for the delay, and
// otherwise the time after which to ask again.
func (n *Notes) Delay(partitionID, offset, end int64, delay time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()

	p := n.use(partitionID, delay)
	p.advance(delay)
	p.see(end)
	p.advance(delay)
	if offset < p.delayedEnd(delay) {
		return 0
	}
	return max(p.newer.remaining(delay), time.Millisecond)
}

// Quiet notes that the log ends before end, and returns the time until that has been so for the duration.
func (n *Notes) Quiet(partitionID, end int64, quiet time.Duration) time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()

	p := n.use(partitionID, quiet)
	p.see(end)
	return p.last.remaining(quiet)
}

// Retry is for a claim that was refused without telling for which message or option. It notes the end of the log, and
// returns the time after which to claim again.
func (n *Notes) Retry(partitionID, end int64, delay, quiet time.Duration) time.Duration {
	retry := max(delay, quiet)
	for _, wait := range []time.Duration{n.Delay(partitionID, end-1, end, delay), n.Quiet(partitionID, end, quiet)} {
		if wait > 0 {
			retry = min(retry, wait)
		}
	}
	return retry
}

// Released returns the offset below which messages have waited for the delay, and an end that the log has kept for the
// quiet time. Each is 0 if there is none.
func (n *Notes) Released(partitionID int64, delay, quiet time.Duration) (delayedEnd, quietEnd int64) {
	n.mu.Lock()
	defer n.mu.Unlock()

	p := n.byPartition[partitionID]
	if p == nil {
		return 0, 0
	}
	return p.delayedEnd(delay), p.last.releasedEnd(quiet)
}

// Clear drops all notes. Call it when offsets or partition IDs may have been reused.
func (n *Notes) Clear() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.byPartition = nil
}

// use returns a partition's notes, and keeps them beyond the wait. It is called with mu held.
func (n *Notes) use(partitionID int64, wait time.Duration) *partition {
	now := time.Now()
	if now.Sub(n.sweptAt) > keepFor {
		maps.DeleteFunc(n.byPartition, func(_ int64, p *partition) bool { return now.After(p.keepUntil) })
		n.sweptAt = now
	}
	if n.byPartition == nil {
		n.byPartition = map[int64]*partition{}
	}

	p := n.byPartition[partitionID]
	if p == nil {
		p = &partition{}
		n.byPartition[partitionID] = p
	}
	if until := now.Add(wait + keepFor); until.After(p.keepUntil) {
		p.keepUntil = until
	}
	return p
}
