package archive

import (
	"time"

	"go.uber.org/zap"

	"waggle/feature/connector/archive/store"
)

const removalLogInterval = time.Minute

// removals counts the messages that the queue removed before they were archived, since the last log entry.
type removals struct {
	messages int64
	// partition is the latest one that lost any.
	partition string
	loggedAt  time.Time
}

// flushBefore returns the flush interval for a queue that removes messages of that age, or never if it is 0. Messages
// must not be removed merely because they waited for their object to fill.
func (a *Archiver) flushBefore(removalSeconds float64) time.Duration {
	flush := a.Destination.FlushInterval()
	if removalSeconds == 0 || removalSeconds/2 >= flush.Seconds() {
		return flush
	}
	return time.Duration(removalSeconds / 2 * float64(time.Second))
}

// noteRemoved counts the offsets without a message in a completed range, and those before it.
func (a *Archiver) noteRemoved(p store.Partition, o *object) {
	missing := p.Removed + o.end - p.Start - o.found
	if p.Plan.Name != "" {
		missing = o.end - p.Plan.Start - o.found // the next scan counts what was removed after the plan
	}
	if missing == 0 {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.removals.messages += missing
	a.removals.partition = p.Name
}

// logRemoved reports the count, unless the last report is more recent than interval.
func (a *Archiver) logRemoved(interval time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.removals.messages == 0 || time.Since(a.removals.loggedAt) < interval {
		return
	}

	a.Env.Logger.Warn("messages were removed before they were archived", zap.String("code", "WG0841"),
		zap.String("group", a.Group), zap.String("queue", a.Destination.Queue),
		zap.Int64("messages", a.removals.messages), zap.String("lastPartition", a.removals.partition))
	a.removals = removals{loggedAt: time.Now()}
}
