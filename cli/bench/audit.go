package bench

import (
	"fmt"
	"math/bits"
	"sync"
	"time"
)

// audit knows which messages were acknowledged to their pusher and which have been delivered. A stream is what one
// connection pushed to one partition; its messages have to arrive once each, in order.
type audit struct {
	prefix     string
	partitions int
	// batch is how many messages a push has; 0 when moments are not kept.
	batch   int
	streams []stream
}

// stream is guarded by its own lock: pushing and draining one partition overlap in the live rows.
type stream struct {
	mu      sync.Mutex
	pushed  bitset
	seen    bitset
	highest int64
	tally   Tally
	// planned holds the moment of each push, for latencies from end to end.
	planned []time.Time
}

// Tally is what an audit found.
type Tally struct {
	Pushed    int64 `json:"pushed"`
	Delivered int64 `json:"delivered"`
	// Stored is what the database holds of messages that nobody consumed; null where all are to be consumed.
	Stored     *int64 `json:"stored,omitempty"`
	Lost       int64  `json:"lost"`
	Duplicates int64  `json:"duplicates"`
	Disordered int64  `json:"disordered"`
	// Foreign messages belong to nobody here, or differ from their own payload.
	Foreign int64 `json:"foreign"`
}

func (t *Tally) add(o Tally) {
	t.Pushed += o.Pushed
	t.Delivered += o.Delivered
	if o.Stored != nil {
		sum := *o.Stored
		if t.Stored != nil {
			sum += *t.Stored
		}
		t.Stored = &sum
	}
	t.Lost += o.Lost
	t.Duplicates += o.Duplicates
	t.Disordered += o.Disordered
	t.Foreign += o.Foreign
}

// clean tells whether every promise was kept.
func (t *Tally) clean() bool {
	return t.Lost == 0 && t.Duplicates == 0 && t.Disordered == 0 && t.Foreign == 0
}

func (t *Tally) String() string {
	text := fmt.Sprintf("%d pushed", t.Pushed)
	if t.Stored != nil {
		text += fmt.Sprintf(", %d stored", *t.Stored)
	}
	if t.Stored == nil || t.Delivered > 0 {
		text += fmt.Sprintf(", %d delivered", t.Delivered)
	}
	return text + fmt.Sprintf(", %d lost, %d duplicated, %d out of order, %d foreign", t.Lost, t.Duplicates, t.Disordered, t.Foreign)
}

// tallyStored compares what was acknowledged with what the database holds. Of calls that were never answered either may be true.
func tallyStored(acknowledged, unanswered, stored int64) *Tally {
	return &Tally{
		Pushed: acknowledged, Stored: &stored, Lost: max(acknowledged-stored, 0), Duplicates: max(stored-acknowledged-unanswered, 0),
	}
}

func newAudit(prefix string, writers, partitions int) *audit {
	a := &audit{prefix: prefix, partitions: partitions, streams: make([]stream, writers*partitions)}
	for i := range a.streams {
		a.streams[i].highest = -1
	}
	return a
}

// acknowledged notes that count messages from first on were answered as stored.
func (a *audit) acknowledged(writer, partition int, first uint32, count int) {
	s := &a.streams[writer*a.partitions+partition]
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range count {
		s.pushed.set(int(first) + i)
	}
	s.tally.Pushed += int64(count)
}

// plan notes when the next push of the writer to the partition was to be sent.
func (a *audit) plan(writer, partition int, at time.Time) {
	if a.batch == 0 {
		return
	}
	s := &a.streams[writer*a.partitions+partition]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.planned = append(s.planned, at)
}

// plannedAt is when the message with the mark was to be sent.
func (a *audit) plannedAt(mark []byte) (time.Time, bool) {
	s, sequence := a.stream(mark)
	if s == nil || a.batch == 0 {
		return time.Time{}, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := int(sequence) / a.batch; at < len(s.planned) {
		return s.planned[at], true
	}
	return time.Time{}, false
}

// stream finds what the mark belongs to; nil when it is none of ours.
func (a *audit) stream(mark []byte) (s *stream, sequence uint32) {
	if len(mark) != markBytes || string(mark[:markPrefix]) != a.prefix {
		return nil, 0
	}
	writer, ok1 := parseHex(mark[writerAt:partitionAt])
	partition, ok2 := parseHex(mark[partitionAt:sequenceAt])
	sequence, ok3 := parseHex(mark[sequenceAt:])
	index := int(writer)*a.partitions + int(partition)
	if !ok1 || !ok2 || !ok3 || int(partition) >= a.partitions || index >= len(a.streams) {
		return nil, 0
	}
	return &a.streams[index], sequence
}

// delivered notes a message by its mark; false means that it is none of ours.
func (a *audit) delivered(mark []byte) bool {
	s, sequence := a.stream(mark)
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.seen.set(int(sequence)):
		s.tally.Duplicates++
		return true
	case int64(sequence) < s.highest:
		s.tally.Disordered++
	default:
		s.highest = int64(sequence)
	}
	s.tally.Delivered++
	return true
}

// result sums up; what was acknowledged and never delivered is lost.
func (a *audit) result() Tally {
	var sum Tally
	for i := range a.streams {
		s := &a.streams[i]
		s.mu.Lock()
		t := s.tally
		t.Lost = s.pushed.without(&s.seen)
		s.mu.Unlock()
		sum.add(t)
	}
	return sum
}

// bitset grows as it is set.
type bitset struct {
	words []uint64
}

// set returns false when the bit was set already.
func (b *bitset) set(i int) bool {
	for len(b.words) <= i/64 {
		b.words = append(b.words, 0)
	}
	mask := uint64(1) << (i % 64)
	if b.words[i/64]&mask != 0 {
		return false
	}
	b.words[i/64] |= mask
	return true
}

// without counts the bits that are not in o.
func (b *bitset) without(o *bitset) (n int64) {
	for i, word := range b.words {
		if i < len(o.words) {
			word &^= o.words[i]
		}
		n += int64(bits.OnesCount64(word))
	}
	return n
}

// tallyOf adds up the results of the audits.
func tallyOf(audits []*audit) *Tally {
	var tally Tally
	for _, a := range audits {
		tally.add(a.result())
	}
	return &tally
}
