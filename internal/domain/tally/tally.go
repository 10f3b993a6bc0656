// Package tally counts in memory what consumer groups do on one broker: their jobs, and the workers that ask for them.
//
// The data plane adds to a Sheet once per response or ack set, never per message. Package groupstats takes the sheet's
// contents at intervals and stores them. A group without activity occupies no memory.
package tally

import (
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"
)

const (
	// maxBytes bounds the counts of a sheet, and separately its workers, so that neither displaces the other.
	maxBytes = 8 << 20
	// entryBytes is what an entry needs besides its texts.
	entryBytes = 200
	// MaxDuration is the longest job that is timed.
	MaxDuration = 24 * time.Hour
)

// Group names a consumer group. Unlike its row ID, the name survives a change of the delivery mode.
type Group struct {
	// Queue is a row ID.
	Queue int64
	// Name is the group's name.
	Name string
}

// KafkaGroup names a Kafka group, which may read several queues.
type KafkaGroup struct {
	// Tenant owns the group.
	Tenant uuid.UUID
	// Name is the group ID.
	Name string
}

// Counts describe a group's jobs over some time.
type Counts struct {
	// Completed counts finished jobs, Failed the attempts that were rejected or whose lease expired, and Retried the
	// deliveries after a job's first.
	Completed, Failed, Retried int64
	// Timed counts the attempts whose duration is known.
	Timed int64
	// SumMillis and MaxMillis are the sum and the longest of those durations.
	SumMillis, MaxMillis int64
}

// Time adds attempts of one duration. A negative one, which clock skew between brokers can cause, counts as zero.
func (c *Counts) Time(attempts int64, took time.Duration) {
	if attempts == 0 || took.Abs() > MaxDuration {
		return
	}

	millis := max(took.Milliseconds(), 0)
	c.add(Counts{Timed: attempts, SumMillis: attempts * millis, MaxMillis: millis})
}

func (c *Counts) add(more Counts) {
	c.Completed += more.Completed
	c.Failed += more.Failed
	c.Retried += more.Retried
	c.Timed += more.Timed
	c.SumMillis += more.SumMillis
	c.MaxMillis = max(c.MaxMillis, more.MaxMillis)
}

// Sheet collects activity until it is taken. It copies the texts that it keeps. The zero value is ready, and is safe
// for concurrent use.
type Sheet struct {
	mu      sync.Mutex // guards all fields, and those of each presence
	counts  map[Group]*Counts
	kafka   map[KafkaGroup]bool
	workers map[Group]map[Worker]*presence
	// countBytes is the size of counts and kafka, and workerBytes that of workers.
	countBytes, workerBytes int
	dropped                 int64
}

// Add adds to a group's counts.
func (s *Sheet) Add(group Group, more Counts) {
	if more == (Counts{}) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()

	counts := s.counts[group]
	if counts == nil {
		if !s.reserve(&s.countBytes, entryBytes+len(group.Name)) {
			return
		}
		if s.counts == nil {
			s.counts = map[Group]*Counts{}
		}
		counts = &Counts{}
		s.counts[Group{group.Queue, strings.Clone(group.Name)}] = counts
	}
	counts.add(more)
}

// Heartbeat notes that a Kafka group has members. The database knows who they are.
func (s *Sheet) Heartbeat(group KafkaGroup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.kafka[group] || !s.reserve(&s.countBytes, entryBytes+len(group.Name)) {
		return
	}

	if s.kafka == nil {
		s.kafka = map[KafkaGroup]bool{}
	}
	s.kafka[KafkaGroup{group.Tenant, strings.Clone(group.Name)}] = true
}

func (s *Sheet) reserve(used *int, bytes int) bool {
	if *used+bytes > maxBytes {
		s.dropped++
		return false
	}
	*used += bytes
	return true
}

// Batch is what a sheet has collected.
type Batch struct {
	// Counts has the groups with jobs.
	Counts map[Group]*Counts
	// Sightings has each worker of each group once.
	Sightings []Sighting
	// Kafka has the groups that sent heartbeats.
	Kafka map[KafkaGroup]bool
	// Dropped counts the updates for which the sheet had no room.
	Dropped int64
}

// Take empties the sheet. Workers whose requests are still open are in the next batch too.
func (s *Sheet) Take() Batch {
	s.mu.Lock()
	defer s.mu.Unlock()

	batch := Batch{Counts: s.counts, Sightings: s.takeWorkers(), Kafka: s.kafka, Dropped: s.dropped}
	s.counts, s.kafka = nil, nil
	s.countBytes, s.dropped = 0, 0
	return batch
}

// TakeCounts returns the groups' counts and removes them, but leaves the workers to Take.
func (s *Sheet) TakeCounts() map[Group]*Counts {
	s.mu.Lock()
	defer s.mu.Unlock()

	counts := s.counts
	s.counts = nil
	for group := range counts {
		s.countBytes -= entryBytes + len(group.Name)
	}
	return counts
}

// Reset discards everything. After a restore of the database, the row IDs may belong to other queues.
func (s *Sheet) Reset() {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.counts, s.kafka, s.workers = nil, nil, nil
	s.countBytes, s.workerBytes = 0, 0
}
