package produce

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"waggle/broker"
	"waggle/fault"
	"waggle/pg"
)

// heldLog hands each append to the test, which decides its outcome.
type heldLog chan heldAppend

type heldAppend struct {
	broker.ProduceRequest
	outcome chan error
}

var errPanic = errors.New("panic")

func (l heldLog) Produce(_ context.Context, request broker.ProduceRequest) ([]broker.Produced, error) {
	held := heldAppend{request, make(chan error)}
	l <- held
	err := <-held.outcome
	if errors.Is(err, errPanic) {
		panic(err)
	}
	return make([]broker.Produced, len(request.Batches)), err
}

func noLimits(context.Context, Target, bool) (Limits, error) {
	return Limits{Bytes: MaxBatchBytes, Before: math.MaxInt64, After: math.MaxInt64}, nil
}

type sessionTest struct {
	*testing.T
	log     heldLog
	service *Service
	session Session
}

func inSession(t *testing.T, run func(s *sessionTest)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		log := make(heldLog, 2*sessionWorkers)
		run(&sessionTest{T: t, log: log, service: NewService(log, nil, noLimits, 256<<20)})
	})
}

type sent struct {
	*Request
	batch *Batch
}

func (s *sessionTest) send(partition int32, records []byte) sent {
	batches := []Batch{{Target: Target{Partition: partition}, Records: records}}
	request := s.session.Start(s.Context(), s.service, batches)
	synctest.Wait()
	return sent{request, &batches[0]}
}

// next returns the only append in flight that the test has not seen.
func (s *sessionTest) next(batches int) heldAppend {
	s.Helper()
	synctest.Wait()
	require.Len(s, s.log, 1)
	held := <-s.log
	require.Len(s, held.Batches, batches)
	return held
}

func (s *sessionTest) expect(request sent, kind *kerr.Error, closes bool) {
	s.Helper()
	require.Equal(s, closes, request.Wait())
	if kind == nil {
		require.Nil(s, request.batch.Failure)
		return
	}
	require.NotNil(s, request.batch.Failure)
	require.Equal(s, kind, request.batch.Failure.Kind)
}

func TestWaitingBatchesShareTheNextAppend(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		first := s.send(0, EncodeValue("a"))
		inFlight := s.next(1)
		second, third := s.send(0, EncodeValue("b")), s.send(0, EncodeValue("c"))
		require.Empty(s, s.log, "one append in flight for each partition")

		other := s.send(1, EncodeValue("d"))
		s.next(1).outcome <- nil
		s.expect(other, nil, false)

		inFlight.outcome <- nil
		merged := s.next(2)
		require.Equal(s, "b", string(merged.Batches[0].Segments[0].Segment().Record(0).Payload))
		merged.outcome <- nil
		for _, request := range []sent{first, second, third} {
			s.expect(request, nil, false)
		}
	})
}

func TestNothingOvertakesARetriableFailure(t *testing.T) {
	for err, kind := range map[error]*kerr.Error{
		broker.ErrUnknownTopic:                         kerr.UnknownTopicOrPartition,
		pg.ErrUnknownOutcome:                           kerr.RequestTimedOut,
		fault.Cause{Reason: fault.DatabaseUnreachable}: kerr.NotLeaderForPartition,
	} {
		t.Run(kind.Message, func(t *testing.T) {
			inSession(t, func(s *sessionTest) {
				failed := s.send(0, EncodeValue("a"))
				failing := s.next(1)
				waiting := s.send(0, EncodeValue("b"))
				other := s.send(1, EncodeValue("c"))
				otherAppend := s.next(1)

				failing.outcome <- err
				synctest.Wait()
				late := s.send(0, EncodeValue("d"))
				otherAppend.outcome <- nil
				require.Empty(s, s.log)

				s.expect(failed, kind, false)
				s.expect(waiting, kerr.NotLeaderForPartition, false)
				s.expect(other, nil, true)
				s.expect(late, kerr.NotLeaderForPartition, true)
			})
		})
	}
}

func TestOnlyARetriableRefusalStopsLaterBatches(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		s.send(0, EncodeValue("a"))
		inFlight := s.next(1)
		twice := s.send(0, append(EncodeValue("b"), EncodeValue("b")...))
		valid := s.send(0, EncodeValue("c"))
		corrupt := s.send(0, nil)
		behind := s.send(0, EncodeValue("d"))

		inFlight.outcome <- nil
		s.next(1).outcome <- nil
		s.expect(twice, kerr.InvalidRecord, false)
		s.expect(valid, nil, false)
		s.expect(corrupt, kerr.CorruptMessage, false)
		s.expect(behind, kerr.NotLeaderForPartition, true)
	})
}

func TestAnAppendIsBounded(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		s.send(0, EncodeValue("a"))
		inFlight := s.next(1)
		large := EncodeValue(strings.Repeat("x", appendBytes/2))
		s.send(0, large)
		s.send(0, large)
		last := s.send(0, EncodeValue("b"))

		inFlight.outcome <- nil
		s.next(2).outcome <- nil
		s.next(1).outcome <- nil
		s.expect(last, nil, false)
		require.Zero(s, s.service.memory.Used(), "all memory has been returned")
	})
}

func TestAnAppendWithoutMemoryIsRefusedInTime(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		others := s.service.memory.NewHold()
		require.True(s, others.TryResize(s.service.memory.Size()))
		request := s.send(0, EncodeValue("a"))
		require.Empty(s, s.log)
		s.expect(request, kerr.NotLeaderForPartition, true)
	})
}

func TestAPanicReachesTheConnection(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		request := s.send(0, EncodeValue("a"))
		s.next(1).outcome <- errPanic
		require.Panics(s, func() { request.Wait() })
	})
}

// sendWide starts one request with a batch for each of n partitions.
func (s *sessionTest) sendWide(n int) (*Request, []Batch) {
	records := EncodeValue("a")
	batches := make([]Batch, n)
	for i := range batches {
		batches[i] = Batch{Target: Target{Partition: int32(i)}, Records: records}
	}
	request := s.session.Start(s.Context(), s.service, batches)
	synctest.Wait()
	return request, batches
}

// finishAll gives every append the same outcome until none is in flight, and returns their number.
func (s *sessionTest) finishAll(outcome error) (n int) {
	for synctest.Wait(); len(s.log) > 0; synctest.Wait() {
		for range len(s.log) {
			(<-s.log).outcome <- outcome
			n++
		}
	}
	return n
}

func TestAConnectionHasABoundedNumberOfAppends(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		request, batches := s.sendWide(sessionWorkers + 10)
		inFlight := len(s.log)

		require.Equal(s, len(batches), s.finishAll(nil))
		require.Equal(s, sessionWorkers, inFlight)
		require.False(s, request.Wait())
		for i := range batches {
			require.Nil(s, batches[i].Failure)
		}
		require.True(s, s.service.workers.TryAcquire(sharedWorkers), "all workers have been returned")
	})
}

func TestPartitionsTakeTurnsWhenWorkersAreShort(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		require.True(s, s.service.workers.TryAcquire(sharedWorkers))
		s.send(0, EncodeValue("a"))
		inFlight := s.next(1)
		again := s.send(0, EncodeValue("b"))
		s.send(1, EncodeValue("c"))
		require.Empty(s, s.log)

		for _, partition := range []int{1, 0} {
			inFlight.outcome <- nil
			inFlight = s.next(1)
			require.Equal(s, partition, inFlight.Partition)
		}
		inFlight.outcome <- nil
		s.expect(again, nil, false)
	})
}

func TestPartitionsWithoutAWorkerDoNotEachWaitOutAnOutage(t *testing.T) {
	inSession(t, func(s *sessionTest) {
		require.True(s, s.service.workers.TryAcquire(sharedWorkers))
		request, batches := s.sendWide(10)

		require.Equal(s, 1, s.finishAll(fault.Cause{Reason: fault.DatabaseTimeout}))
		require.True(s, request.Wait())
		for i := range batches {
			require.Equal(s, kerr.NotLeaderForPartition, batches[i].Failure.Kind)
		}
	})
}
