package producer

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"waggle/internal/domain/sequence"
	"waggle/pg"
)

const (
	// MaxProducers bounds the producers of one partition. Beyond it, the half that has been idle longest is dropped.
	MaxProducers = 100_000
	// producerBytes and stateBytes estimate the memory of a producer and of an empty state.
	producerBytes = 200
	stateBytes    = 400
)

type history struct {
	sequence.History
	// micros is the time of the last batch.
	micros int64
}

// State is what is known of the producers of one partition. It is safe for concurrent use.
type State struct {
	// window is how long a producer is kept after its last batch.
	window time.Duration
	// reading admits one reader of the log at a time.
	reading chan struct{}

	mu        sync.Mutex // guards everything below
	producers map[int64]*history
	// head is the offset below which every batch has been added, or -1 before the log is first read.
	head int64
	// current is the last time at which head was the end of the log.
	current time.Time
	// sweepAt is the number of producers at which expired ones are dropped next.
	sweepAt int
}

// NewState returns the state of a partition whose log has not been read.
func NewState(window time.Duration) *State {
	return &State{window: window, reading: make(chan struct{}, 1), producers: map[int64]*history{}, head: -1}
}

// Window is how far back the log must be read.
func (s *State) Window() time.Duration { return s.window }

// Head returns the offset below which the log is known, and the last time at which that was its end. Before Begin, the
// offset is -1.
func (s *State) Head() (offset int64, current time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.head, s.current
}

// Check judges batches in order, each as if the New ones before it had been appended. The verdicts hold for the log
// below the returned offset.
func (s *State) Check(batches []sequence.Batch) (verdicts []sequence.Verdict, head int64) {
	s.mu.Lock()
	defer s.mu.Unlock()

	verdicts = make([]sequence.Verdict, len(batches))
	tentative := map[int64]history{}
	for i, batch := range batches {
		if batch.Producer < 0 {
			continue
		}

		h, found := tentative[batch.Producer]
		if known := s.producers[batch.Producer]; !found && known != nil {
			h = *known
		}
		verdicts[i] = h.Judge(batch)
		if verdicts[i].Outcome == sequence.New && i < len(batches)-1 {
			h.Add(batch, sequence.Verdict{Outcome: sequence.Repeated, At: int64(i)})
			tentative[batch.Producer] = h
		}
	}
	return verdicts, s.head
}

// LockReading waits until no other caller reads the log for this state.
func (s *State) LockReading(ctx context.Context) (unlock func(), err error) {
	select {
	case s.reading <- struct{}{}:
		return func() { <-s.reading }, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// Begin sets the offset from which the log is read. Everything before it must be older than the window.
func (s *State) Begin(offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.head = offset
}

// Add takes in a part of the log that starts no later than the head. segments has all that matter in it, in order, and
// end is the offset after it. Unless current is zero, end was the end of the log at that time.
func (s *State) Add(segments []pg.ProducerSegment, end int64, current time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for i := range segments {
		if segments[i].Base >= s.head {
			s.add(&segments[i])
		}
	}
	s.head = max(s.head, end)
	if current.After(s.current) {
		s.current = current
	}
}

func (s *State) add(segment *pg.ProducerSegment) {
	if segment.Merged {
		// Any producer may have had later batches here, so an earlier one must not be taken for its last.
		clear(s.producers)
		return
	}

	micros := segment.CreatedAt.UnixMicro()
	for stored := range segment.Batches.All() {
		h := s.producers[stored.Producer]
		if h == nil {
			s.sweep(micros)
			h = &history{}
			s.producers[stored.Producer] = h
		}

		batch := sequence.Batch{Epoch: stored.Epoch, Sequence: stored.Sequence, Count: stored.Count}
		h.Add(batch, sequence.Verdict{Outcome: sequence.Stored, At: segment.Base + int64(stored.Position)})
		h.micros = micros
	}
}

// sweep makes room for one more producer. It runs whenever their number has doubled.
func (s *State) sweep(now int64) {
	if len(s.producers) < s.sweepAt {
		return
	}

	oldest := now - s.window.Microseconds()
	if len(s.producers) >= MaxProducers {
		oldest = max(oldest, s.medianTime()+1)
	}
	maps.DeleteFunc(s.producers, func(_ int64, h *history) bool { return h.micros < oldest })
	s.sweepAt = min(2*len(s.producers), MaxProducers)
}

func (s *State) medianTime() int64 {
	times := make([]int64, 0, len(s.producers))
	for _, h := range s.producers {
		times = append(times, h.micros)
	}
	slices.Sort(times)
	return times[len(times)/2]
}

// bytes estimates the memory in use.
func (s *State) bytes() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return stateBytes + len(s.producers)*producerBytes
}
