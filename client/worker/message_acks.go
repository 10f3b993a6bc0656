package worker

import (
	"context"
	"errors"
	"slices"
	"strings"

	"waggle/client"
	"waggle/fault"
	"waggle/internal/domain/jobinfo"
)

const (
	maxAcksPerRequest = 2000
	// maxAckBytes bounds the variable parts of one request's acks.
	maxAckBytes = 256 << 10
)

// errHandedBack marks a delivery that the worker, not a handler, gave up. It should not count as an attempt.
var errHandedBack = errors.New("handed back")

// pendingAck is an ack that no broker has confirmed yet.
type pendingAck struct {
	ack client.Ack
	run *run
	// covers is 1, plus the later messages of the key that a negative ack returns.
	covers int
}

// isLarge reports whether some brokers would refuse the ack's result, and with it the whole request.
func (a *pendingAck) isLarge() bool {
	return a.ack.Result != nil && len(*a.ack.Result) > jobinfo.LargeValueBytes
}

// withoutResult replaces an ack whose result has been refused. A retry would only repeat the job's work.
func (a *pendingAck) withoutResult(refusal error) pendingAck {
	replaced := *a
	replaced.ack.Result = nil
	if a.ack.Status == client.Completed {
		replaced.ack.Status = client.DeadLetter
		replaced.ack.Error = shortenError("store the result: " + refusal.Error())
		a.run.refused.Store(true) // a negative ack returns the later messages of its key
	}
	return replaced
}

// isAckDue allows one ack request at a time, which keeps the acks of a key in order.
func (s *source) isAckDue() bool { return len(s.acks) > 0 && !s.acking }

// complete queues the acks of the run's first n messages.
func (s *source) complete(r *run, n int) {
	for i := range n {
		ack := r.lease.answer.Ack(r.messages[i])
		ack.Result = r.results[placeOf(&r.messages[i])]
		s.acks = append(s.acks, pendingAck{ack: ack, run: r, covers: 1})
	}
	r.messages = r.messages[n:]
}

// reject ends the run with a negative ack of the first unfinished message of each key.
func (s *source) reject(r *run, v verdict) {
	if r.mixed {
		parts := s.splitByKey(r.lease, r.messages)
		for i := range parts {
			parts[i].results = r.results
			s.reject(&parts[i], v)
		}
		r.messages = nil
		return
	}

	ack := r.lease.answer.Ack(r.messages[0])
	ack.Status = v.status
	ack.DelayMs = new(min(max(v.delay, 0), maxDelay).Milliseconds())
	ack.PreferQueueBackoff = v.isDefault
	ack.RetryLimit = v.retryLimit
	ack.Sequential = errors.Is(v.error, errHandedBack)
	if v.status != client.Retry { // a failure may be the last
		ack.Result = r.results[placeOf(&r.messages[0])]
	}

	// A Snooze has an error to show only if the handler wrapped it in one.
	text := v.Error()
	isSilent := v.status == client.Retry && text == errNoCause.Error()
	if !ack.Sequential && !isSilent {
		ack.Error = shortenError(text)
	}

	s.acks = append(s.acks, pendingAck{ack: ack, run: r, covers: len(r.messages)})
	r.messages = nil
}

func shortenError(text string) string {
	return strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "")
}

// handBack returns the run's unfinished messages without counting a failure.
func (s *source) handBack(r *run) { s.reject(r, verdict{error: errHandedBack, status: client.Retry}) }

// takeAcks returns the acks of one request. One with a large result is sent alone.
func (s *source) takeAcks() []pendingAck {
	n, size := 0, 0
	for n < min(len(s.acks), maxAcksPerRequest) && size < maxAckBytes {
		if n > 0 && (s.acks[0].isLarge() || s.acks[n].isLarge()) {
			break
		}
		size += len(s.acks[n].ack.TransactionID) + len(s.acks[n].ack.Error)
		if result := s.acks[n].ack.Result; result != nil {
			size += len(*result)
		}
		n++
	}

	taken := s.acks[:n:n]
	s.acks = append(make([]pendingAck, 0, len(s.acks)), s.acks[n:]...)
	s.acking = true
	return taken
}

// finishAcks takes in the results of a request. An ack that failed temporarily is repeated while its lease lasts.
func (s *source) finishAcks(work context.Context, e *exchange) {
	var again, done []pendingAck
	var dropped int
	var cause error

	if e.showsDroppedResults() {
		s.warnOfDroppedReports()
	}

	done = e.acks[:0]
	for i, a := range e.acks {
		temporary, err := e.ackError(i)
		if a.isLarge() && isRefusalOfValue(err) {
			again, cause = append(again, a.withoutResult(err)), err
			continue
		}
		if temporary && a.run.lease.ctx.Err() == nil {
			again, cause = append(again, a), err
			continue
		}
		if err != nil || e.results[i].Noop {
			a.run.refused.Store(true)
		}
		if err != nil {
			dropped, cause = dropped+1, err
		}
		done = append(done, a)
	}

	if dropped > 0 {
		s.Logger.WarnContext(
			work,
			"ack failed; the messages may be delivered again",
			"messages",
			dropped,
			"error",
			cause,
		)
	} else if len(again) > 0 {
		s.Logger.WarnContext(work, "ack failed; retrying", "messages", len(again), "error", cause)
	}

	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	for _, a := range done {
		s.settle(a.run.lease, a.covers)
	}
	if len(again) > 0 {
		s.acks = slices.Concat(again, s.acks)
	}

	// The messages of a combined request must not wait for the delay. Its acks are next repeated alone.
	if len(again) == 0 {
		s.ackBackoff.Reset()
	} else if e.answer == nil {
		s.pause(work, s.ackBackoff.Next())
	}

	s.acking = false
	s.pool.advance()
}

func isRefusalOfValue(err error) bool {
	return errors.Is(err, client.ErrInvalid) || errors.Is(err, client.ErrTooLarge)
}

// showsDroppedResults ignores a warning that a failure explains: its result is dropped whenever the job is retried.
func (e *exchange) showsDroppedResults() (dropped bool) {
	for i := range min(len(e.results), len(e.acks)) {
		if !e.results[i].ResultDropped {
			continue
		}
		if e.acks[i].ack.Status == client.AckFailed {
			return false
		}
		dropped = true
	}
	return dropped
}

// ackError returns why the ack at the index was not applied, and whether repeating it can help.
func (e *exchange) ackError(i int) (temporary bool, err error) {
	if len(e.results) != len(e.acks) {
		hopeless := isPermanent(e.err) || errors.Is(e.err, client.ErrTooLarge)
		return e.pop != nil || !hopeless, e.err
	}

	result := &e.results[i]
	if result.Success {
		return false, nil
	}
	return result.Reason != "" && fault.Retryable(result.Reason), errors.New(result.Error)
}
