package e2e_test

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// audit records what the clients of a crash run were told.
type audit struct {
	mu sync.Mutex // guards what follows
	// acknowledged and consumed hold values.
	acknowledged map[position]string
	consumed     map[position]string
	// conflicts describes each position that was reported with two values.
	conflicts []string
	joins     []membership
	counts    progress
}

type position struct {
	partition int32
	offset    int64
}

type membership struct {
	id         string
	generation int32
}

// progress counts events since the start of the run.
type progress struct {
	acknowledged [crashPartitions]int
	consumed     int
	generation   int32
	refusals     int
}

func (p progress) exceeds(earlier progress) bool {
	for partition, count := range p.acknowledged {
		if count == earlier.acknowledged[partition] {
			return false
		}
	}
	return p.consumed > earlier.consumed && p.generation > earlier.generation && p.refusals > earlier.refusals
}

func newAudit() *audit {
	return &audit{acknowledged: map[position]string{}, consumed: map[position]string{}}
}

func (a *audit) progress() progress {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.counts
}

func (a *audit) acknowledge(record *kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.note(a.acknowledged, record)
	a.counts.acknowledged[record.Partition]++
}

func (a *audit) consume(records []*kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, record := range records {
		a.note(a.consumed, record)
	}
	a.counts.consumed += len(records)
}

func (a *audit) note(values map[position]string, record *kgo.Record) {
	at := position{record.Partition, record.Offset}
	if earlier, found := values[at]; found && earlier != string(record.Value) {
		a.conflicts = append(a.conflicts, fmt.Sprintf("%+v is %q and %q", at, earlier, record.Value))
	}
	values[at] = string(record.Value)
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

// check requires that the log holds each acknowledged record once, in its producer's order and at its acknowledged
// offset, and that the group has read all of it.
func (a *audit) check(t *testing.T, log []*kgo.Record) {
	a.mu.Lock()
	defer a.mu.Unlock()
	require.Empty(t, a.conflicts)
	require.Equal(t, len(a.acknowledged), len(log), "acknowledged and stored records")

	type stream struct{ partition, producer int32 }
	next := map[stream]int{}
	for _, record := range log {
		at := position{record.Partition, record.Offset}
		from := stream{partition: record.Partition}
		var sequence int
		_, err := fmt.Sscan(string(record.Value), &from.producer, &sequence)
		require.NoError(t, err)

		require.Equal(t, next[from], sequence, "the sequence of producer %d at %+v", from.producer, at)
		next[from]++
		require.Equal(t, string(record.Value), a.acknowledged[at], "what was acknowledged at %+v", at)
		require.Equal(t, string(record.Value), a.consumed[at], "what the group read at %+v", at)
	}
}
