package compaction

import (
	"time"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/feature/compaction/store"
)

// Limits of one step. A single segment may exceed them.
const (
	maxRecords  = 8192
	maxBytes    = 4 << 20
	maxSegments = 512
	// maxRows bounds the steps that only change rows of the index.
	maxRows = 2000
)

const (
	// cacheGrace is the time after a removal in which a broker may still deliver the record from its cache.
	cacheGrace = 2 * broker.CompactedCacheAge
	// clockSlack extends the deduplication window, because brokers judge it by their estimate of the server's clock.
	clockSlack = 5 * time.Second
)

// queue is a compacted queue as one round sees it.
type queue struct {
	*store.Work
	options broker.Options
}

// removeBefore is the time before which a message must have been superseded to be removed.
func (q *queue) removeBefore() time.Time {
	return q.Now.Add(-seconds(q.options.CompactionDelaySeconds))
}

// expireBefore is the time before which a tombstone's older values must have gone for it to be removed. A reader that
// got such a value from a cache must still find the tombstone.
func (q *queue) expireBefore() time.Time {
	return q.Now.Add(-max(seconds(q.options.TombstoneSeconds), cacheGrace))
}

// hashWindow is how long after its creation a segment needs its ID hashes and producer batches for deduplication.
func (q *queue) hashWindow() time.Duration {
	return max(seconds(q.options.DedupWindowSeconds), q.options.ProducerWindow()) + clockSlack
}

// needsNewIndex reports whether the queue was encrypted after its index was made, or the index's key was withdrawn. A
// leader without any key leaves the index alone, because it could not build a better one.
func (q *queue) needsNewIndex(keys *seal.Keyring) bool {
	if !keys.CanSeal() {
		return false
	}
	if q.KeyID == "" {
		return isEncrypted(q.options)
	}

	_, err := newHasher(keys, q.Index)
	return err != nil
}

func isEncrypted(options broker.Options) bool {
	return options.EncryptionEnabled || options.EverEncrypted
}

func seconds(n int) time.Duration { return time.Duration(n) * time.Second }

// budget is what is left of a step's limits.
type budget struct {
	records, bytes int
	used           bool
}

func (j *Job) newBudget() budget {
	return budget{records: j.limit(maxRecords), bytes: j.limit(maxBytes)}
}

// take reports whether a segment's records and bytes fit, and deducts them. The first segment always fits.
func (b *budget) take(records, bytes int) bool {
	if b.used && (records > b.records || bytes > b.bytes) {
		return false
	}

	b.records -= records
	b.bytes -= bytes
	b.used = true
	return true
}
