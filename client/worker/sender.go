package worker

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"waggle/client"
	"waggle/internal/lib/retry"
)

// exchange is one request of a source: acks, a pop, or both. Acks never travel with a long poll.
type exchange struct {
	acks []pendingAck
	pop  *client.PopRequest
	// size is the capacity that the pop asks for.
	size int

	results []client.AckResult
	answer  *client.PopAnswer
	err     error
}

// send makes requests until the source has stopped and holds nothing.
func (s *source) send(ctx, work context.Context, stop context.CancelFunc) {
	for e := s.awaitExchange(); e != nil; e = s.awaitExchange() {
		sent := time.Now()
		s.request(ctx, work, e)

		if e.acks != nil {
			s.finishAcks(work, e)
		}
		if e.pop != nil {
			s.finishPop(ctx, work, e, sent, stop)
		}
	}
}

// awaitExchange returns the next request, or nil when the source is done.
func (s *source) awaitExchange() *exchange {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	for {
		for !s.isAckDue() && s.popSize() == 0 {
			if s.isStopping() && s.leases == 0 && s.pops == 0 {
				s.changed.Broadcast()
				return nil
			}
			s.changed.Wait()
		}

		s.pool.mu.Unlock()
		runtime.Gosched() // lets handlers that are about to finish join the request
		s.pool.mu.Lock()

		e := &exchange{}
		if s.isAckDue() {
			e.acks = s.takeAcks()
		}
		if e.acks == nil || !s.idle && !e.acks[0].isLarge() {
			s.preparePop(e)
		}
		if e.acks != nil || e.pop != nil {
			s.pool.advance()
			return e
		}
	}
}

// preparePop adds the pop that is due, if any.
func (s *source) preparePop(e *exchange) {
	e.size = s.popSize()
	if e.size == 0 {
		return
	}

	allowance := max(s.budget.allowance(), 1)
	e.pop = &client.PopRequest{
		Queue: s.Queue, Group: s.Group, Mode: "all", Delivery: s.Delivery, Lease: s.Lease, Compact: true,
		Batch: min(max(allowance/s.averageSize, 1), s.Batch), MaxBytes: allowance,
		Wait: s.idle, Timeout: pollTimeout, RawOnly: s.readsOnlyBytes(), TaskDigests: s.routing.TaskDigests,
	}
	if s.SkipExisting {
		e.pop.Mode = "new"
	}

	// One slot runs a key's messages in turn, so it gets as many as it can finish soon.
	perKey := max(s.prefetch(1), 1)
	if s.batching {
		e.pop.Partitions = e.size
		perKey = e.pop.Batch
	} else {
		e.size = min(e.size, e.pop.Batch)
		e.pop.Batch = e.size
	}
	if s.Delivery == PerKey {
		e.pop.PerKey = min(perKey, e.pop.Batch, maxPerKey)
	}

	s.pops++
	if !e.pop.Wait {
		s.granted -= e.size
		s.requested += e.size
	}
}

func (s *source) request(stop, work context.Context, e *exchange) {
	if e.acks == nil {
		e.answer, e.err = s.pop(stop, work, *e.pop)
		return
	}

	// Finished work must be acknowledged during a stop, too.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(work), ackTimeout)
	defer cancel()

	acks := make([]client.Ack, len(e.acks))
	for i := range e.acks {
		acks[i] = e.acks[i].ack
	}
	if e.pop == nil {
		e.results, e.err = s.client.AckEach(ctx, s.Group, acks)
		return
	}
	e.results, e.answer, e.err = s.client.AckAndPop(s.filterHint.Attach(ctx), s.Group, acks, *e.pop)
}

// finishPop takes in a pop's response. After a failure or a long poll that did not wait, it delays the next pop.
func (s *source) finishPop(ctx, work context.Context, e *exchange, sent time.Time, stop context.CancelFunc) {
	// The acks may be why a combined request failed. The source turns idle, and so repeats the pop alone.
	failed := e.err != nil && e.acks == nil
	refused := failed && isPermanent(e.err) || isDeliveryRefusal(e.err)
	if refused {
		stop()
	} else if failed {
		s.logPopFailure(ctx, e.err)
	}

	var lease *messageLease
	var runs []run
	if e.answer != nil && len(e.answer.Messages) > 0 {
		lease = s.newLease(work, e.answer)
		runs = s.runsOf(lease)
	}

	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	if refused && s.refusal == nil {
		s.refusal = fmt.Errorf("pop from %q: %w", s.Queue, e.err)
	}
	if !e.pop.Wait {
		s.requested -= e.size
		s.pool.pace.observePop(time.Since(sent))
	}
	s.idle = lease == nil || !s.isFull(e, lease.size, len(runs))

	switch {
	case lease != nil:
		s.popBackoff.Reset()
		s.hold(lease, runs)
	case failed:
		s.pause(ctx, s.popBackoff.Next())
	case e.pop.Wait:
		s.popBackoff.Reset()
		s.pause(ctx, minEmptyPoll-time.Since(sent))
	}

	s.pops--
	s.pool.advance()
}

// isFull reports whether a response reached a limit of its request, so that more messages are likely.
func (s *source) isFull(e *exchange, bytes, runs int) bool {
	return len(e.answer.Messages) >= e.pop.Batch || bytes >= e.pop.MaxBytes/2 || s.batching && runs >= e.size
}

// pause releases the scheduler's mutex for the delay.
func (s *source) pause(ctx context.Context, delay time.Duration) {
	if delay <= 0 {
		return
	}

	s.pool.advance()
	s.pool.mu.Unlock()
	_ = retry.Sleep(ctx, delay)
	s.pool.mu.Lock()
}

// isDeliveryRefusal reports whether the broker, the database or the group cannot use the requested delivery mode.
func isDeliveryRefusal(err error) bool {
	return errors.Is(err, client.ErrDeliveryMismatch) || errors.Is(err, client.ErrUnsupported)
}
