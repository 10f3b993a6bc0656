package producer

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/sequence"
	"waggle/pg"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

// appendBatch adds a segment with one batch at the head.
func appendBatch(s *State, batch sequence.Batch, at time.Time) (offset int64) {
	offset, _ = s.Head()
	stored := pg.ProducerBatch{
		Producer: batch.Producer, Epoch: batch.Epoch, Sequence: batch.Sequence, Count: batch.Count,
	}
	segment := pg.ProducerSegment{Base: offset, CreatedAt: at, Batches: pg.ProducerBatches{}.With(stored)}
	s.Add([]pg.ProducerSegment{segment}, offset+int64(batch.Count), at)
	return offset
}

func emptyLog() *State {
	s := NewState(time.Hour)
	s.Begin(0)
	return s
}

func outcome(s *State, batch sequence.Batch) sequence.Outcome {
	verdicts, _ := s.Check([]sequence.Batch{batch})
	return verdicts[0].Outcome
}

func TestAListIsJudgedLikeItsBatchesOneByOne(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	seen := map[sequence.Outcome]bool{}
	for range 300 {
		s := emptyLog()
		for range 4 {
			batches := make([]sequence.Batch, 1+random.IntN(12))
			for i := range batches {
				epoch := int16(random.IntN(12) / 10)
				batches[i] = sequence.Batch{
					Producer: random.Int64N(3) - 1, Epoch: epoch,
					Sequence: random.Int32N(4), Count: 1 + random.Int32N(2),
				}
			}

			together, _ := s.Check(batches)
			offsets := make([]int64, len(batches))
			for i, want := range together {
				seen[want.Outcome] = true
				if want.Outcome == sequence.Repeated {
					want = sequence.Verdict{Outcome: sequence.Stored, At: offsets[want.At]}
				}
				alone, _ := s.Check(batches[i : i+1])
				require.Equal(t, want, alone[0])
				if want.Outcome == sequence.New {
					offsets[i] = appendBatch(s, batches[i], start)
				}
			}
		}
	}
	require.Len(t, seen, 5)
}

func TestSegmentsBelowTheHeadAreNotAddedAgain(t *testing.T) {
	t.Parallel()
	s := emptyLog()
	appendBatch(s, sequence.Batch{Producer: 1, Count: 1}, start)
	appendBatch(s, sequence.Batch{Producer: 1, Sequence: 1, Count: 1}, start)

	first := pg.ProducerSegment{Batches: pg.ProducerBatches{}.With(pg.ProducerBatch{Producer: 1, Count: 1})}
	s.Add([]pg.ProducerSegment{first}, 1, time.Time{})
	head, current := s.Head()
	require.EqualValues(t, 2, head)
	require.Equal(t, start, current)
	require.Equal(t, sequence.New, outcome(s, sequence.Batch{Producer: 1, Sequence: 2, Count: 1}))
}

func TestAMergedRunMakesProducersUnknown(t *testing.T) {
	t.Parallel()
	s := emptyLog()
	appendBatch(s, sequence.Batch{Producer: 1, Count: 1}, start)
	s.Add([]pg.ProducerSegment{{Base: 1, Merged: true}}, 10, start)
	require.Equal(t, sequence.New, outcome(s, sequence.Batch{Producer: 1, Sequence: 10, Count: 1}))
}

func TestExpiredAndSurplusProducersAreDropped(t *testing.T) {
	t.Parallel()
	s := emptyLog()
	for id := range int64(1000) {
		appendBatch(s, sequence.Batch{Producer: id, Count: 1}, start.Add(time.Duration(id)*time.Minute))
		require.Equal(t, sequence.Stored, outcome(s, sequence.Batch{Producer: max(id-60, 0), Count: 1}))
	}
	require.Less(t, len(s.producers), 130)

	s = emptyLog()
	for id := range int64(MaxProducers + 1) {
		appendBatch(s, sequence.Batch{Producer: id, Count: 1}, start.Add(time.Duration(id)*time.Millisecond))
	}
	require.LessOrEqual(t, len(s.producers), MaxProducers)
	require.Equal(t, sequence.Stored, outcome(s, sequence.Batch{Producer: MaxProducers/2 + 1, Count: 1}))
}

func TestTheCacheEvictsBySizeAndAge(t *testing.T) {
	t.Parallel()
	cache := NewCache(2 * stateBytes)
	first, second := cache.Get(Key{Partition: 1}, start), cache.Get(Key{Partition: 2}, start)
	require.Same(t, first, cache.Get(Key{Partition: 1}, start))
	require.NotSame(t, first, cache.Get(Key{Partition: 1, Epoch: 1}, start))
	require.Same(t, first, cache.Get(Key{Partition: 1}, start))
	require.NotSame(t, second, cache.Get(Key{Partition: 2}, start))

	// Use alone does not keep a state: retention may remove what it has not read.
	first.Add(nil, 0, start.Add(maxIdle))
	require.Same(t, first, cache.Get(Key{Partition: 1}, start.Add(2*maxIdle)))
	require.NotSame(t, first, cache.Get(Key{Partition: 1}, start.Add(2*maxIdle+time.Second)))

	cache.Trim(start.Add(time.Hour), 10)
	require.Zero(t, cache.entries.Len())
	require.Zero(t, cache.bytes)
}
