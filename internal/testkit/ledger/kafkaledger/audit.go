package kafkaledger

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// audit records what the clients were told.
type audit struct {
	// failover allows the group to have read records that the log does not hold.
	failover bool

	mu sync.Mutex // guards what follows
	// acknowledged and consumed hold every value that was reported at a position.
	acknowledged, consumed map[entry]bool
	// failures describes the records that their producer gave up.
	failures []string
	joins    []membership
	counts   progress
}

// entry is a value at a position of the log.
type entry struct {
	partition int32
	offset    int64
	value     string
}

func entryOf(record *kgo.Record) entry {
	return entry{record.Partition, record.Offset, string(record.Value)}
}

func (e entry) String() string {
	return fmt.Sprintf("%q at offset %d of partition %d", e.value, e.offset, e.partition)
}

type membership struct {
	id         string
	generation int32
}

// progress counts events since the start of the run.
type progress struct {
	acknowledged [partitions]int
	// read is the offset after the highest that the group has read.
	read       [partitions]int
	consumed   int
	generation int32
	refusals   int
}

// producedSince reports whether every partition has new records.
func (p progress) producedSince(earlier progress) bool {
	for partition, count := range p.acknowledged {
		if count == earlier.acknowledged[partition] {
			return false
		}
	}
	return true
}

// groupIsBehind reports whether every partition has more acknowledged records than the group has read.
func (p progress) groupIsBehind() bool {
	for partition, count := range p.acknowledged {
		if count <= p.read[partition] {
			return false
		}
	}
	return true
}

// fencedSince reports whether the group has rebalanced, and a stale commit was refused.
func (p progress) fencedSince(earlier progress) bool {
	return p.generation > earlier.generation && p.refusals > earlier.refusals
}

func newAudit(failover bool) *audit {
	return &audit{failover: failover, acknowledged: map[entry]bool{}, consumed: map[entry]bool{}}
}

func (a *audit) progress() progress {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts
}

func (a *audit) acknowledge(record *kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.acknowledged[entryOf(record)] = true
	a.counts.acknowledged[record.Partition]++
}

func (a *audit) consume(records []*kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, record := range records {
		a.consumed[entryOf(record)] = true
		a.counts.read[record.Partition] = max(a.counts.read[record.Partition], int(record.Offset)+1)
	}
	a.counts.consumed += len(records)
}

func (a *audit) fail(record *kgo.Record, err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	failure := fmt.Sprintf("not produced: %q to partition %d: %v", record.Value, record.Partition, err)
	a.failures = append(a.failures, failure)
}

func (a *audit) join(id string, generation int32) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if id != "" && generation > 0 {
		a.joins = append(a.joins, membership{id, generation})
		a.counts.generation = max(a.counts.generation, generation)
	}
}

// staleMember returns the latest membership of a generation that has ended.
func (a *audit) staleMember() (membership, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, joined := range slices.Backward(a.joins) {
		if joined.generation < a.counts.generation {
			return joined, true
		}
	}
	return membership{}, false
}

// refuse counts an error if it is the result of fencing, and not of an outage.
func (a *audit) refuse(err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.UnknownMemberID) {
		a.counts.refusals++
	}
}

// check returns the broken guarantees. The log must hold each acknowledged record once, in its producer's order and at
// its acknowledged offset, and the group must have read all of it.
func (a *audit) check(log []*kgo.Record) (violations []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	report := func(what string, e entry) { violations = append(violations, fmt.Sprintf("%s: %v", what, e)) }

	type stream struct{ partition, producer int32 }
	next := map[stream]int{}
	stored := map[entry]bool{}
	for _, record := range log {
		e := entryOf(record)
		stored[e] = true

		from := stream{partition: record.Partition}
		var sequence int
		_, err := fmt.Sscan(e.value, &from.producer, &sequence)
		if err != nil || sequence != next[from] {
			report("out of sequence", e)
		}
		next[from] = sequence + 1

		if !a.acknowledged[e] {
			report("stored but not acknowledged", e)
		}
		if !a.consumed[e] {
			report("skipped by the group", e)
		}
	}

	for e := range a.acknowledged {
		if !stored[e] {
			report("lost", e)
		}
	}
	for e := range a.consumed {
		if !stored[e] && !a.failover {
			report("read but not stored", e)
		}
	}
	return append(violations, a.failures...)
}
