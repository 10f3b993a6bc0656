package worker

import (
	"errors"
	"sync/atomic"
	"time"

	"waggle/client"
	"waggle/client/internal/jobrules"
)

// run is messages of one lease that one slot processes in order: a single message, consecutive messages of a key, or
// a partition's messages for a batch handler.
type run struct {
	lease *messageLease
	// messages are not finished yet.
	messages []client.Message
	// mixed is set if the messages may be independent of each other.
	mixed bool
	// singly is set for the parts of a batch that has failed.
	singly bool
	// refused is set if an ack failed, or its message was already settled, for example by an operator. The lease may
	// no longer hold the key, which therefore must not move on.
	refused atomic.Bool
	// abandoned, if not nil, is closed when a handler that ignored its context returns.
	abandoned <-chan struct{}
	// results are those of the last handler call.
	results jobResults
}

func (s *source) runsOf(l *messageLease) []run {
	if !s.batching {
		return s.splitByKey(l, l.answer.Messages)
	}

	var runs []run
	for rest := l.answer.Messages; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].PartitionID == rest[0].PartitionID {
			n++
		}

		runs = append(runs, run{lease: l, messages: rest[:n:n], mixed: n > 1})
		rest = rest[n:]
	}
	return runs
}

// splitByKey returns a run for each key, and for each message that has no order.
func (s *source) splitByKey(l *messageLease, messages []client.Message) []run {
	type partitionKey struct{ partition, key string }
	var index map[partitionKey]int
	if s.Delivery == PerKey {
		index = make(map[partitionKey]int, len(messages))
	}

	runs := make([]run, 0, len(messages))
	for i := range messages {
		m := &messages[i]
		if index != nil && keyOf(m) != "" {
			key := partitionKey{m.PartitionID, keyOf(m)}
			if at, seen := index[key]; seen {
				runs[at].messages = append(runs[at].messages, *m)
				continue
			}
			index[key] = len(runs)
		}
		runs = append(runs, run{lease: l, messages: messages[i : i+1 : i+1]})
	}
	return runs
}

// process calls handlers until every message of the run has an ack or is in another run. It takes the scheduler's
// mutex between calls, and leaves the last advance to its caller.
func (s *source) process(r *run) {
	for len(r.messages) > 0 {
		h, known := s.handlerFor(&r.messages[0])
		switch {
		case s.isStopping(), r.lease.ctx.Err() != nil, r.refused.Load():
			s.pool.mu.Lock()
			s.handBack(r)
			s.pool.mu.Unlock()
		case !known:
			s.postponeUnknown(r)
		default:
			s.step(r, h)
		}
	}
}

// step makes one handler call.
func (s *source) step(r *run, h Handler) {
	n := 1
	for h.batch && !r.singly && n < len(r.messages) && r.messages[n].SchemaVersion == r.messages[0].SchemaVersion {
		n++
	}

	call := s.newCall(r.lease, h.call, r.messages[:n])
	h.call = call.run
	if h.ruleSource != nil {
		h.rules = h.ruleSource.RulesFor(&r.messages[0])
	}

	began := time.Now()
	abandoned, err := s.invoke(r.lease.ctx, h, r.messages[:n:n])
	took := time.Since(began)
	r.abandoned = abandoned

	r.results = call.end()

	switch {
	case err == nil:
	case errors.Is(err, jobrules.ErrReleased):
		s.release(r)
	case r.lease.cancellations.affect(call):
		s.endCancelled(r, call)
	default:
		s.fail(r, n, err, h.rules)
	}

	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	call.loan.close()
	s.pool.pace.observe(took)
	if err == nil {
		s.complete(r, n)
	}
	r.results = nil
	if len(r.messages) > 0 {
		s.pool.advance()
	}
}

// release ends a run whose first message has left the lease without an ack. The later messages of its key are handed
// back, because that message may be delivered again at once.
func (s *source) release(r *run) {
	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	r.messages = r.messages[1:]
	if len(r.messages) > 0 {
		s.handBack(r)
	}
	s.settle(r.lease, 1)
	s.changed.Broadcast() // a stopping source may have waited for this lease
}

// fail ends a run whose first n messages were passed to a handler that returned err.
func (s *source) fail(r *run, n int, err error, rules jobrules.Rules) {
	m := &r.messages[0]
	v, chosen := errors.AsType[verdict](err)
	handBack, isHandBack := errors.AsType[jobrules.HandBack](err)
	// The error may concern only some of the messages.
	divided := n > 1 && v.status != client.Retry && v.status != client.AckFailed

	switch {
	case r.lease.ctx.Err() != nil: // the message is not at fault
		v, divided = verdict{error: errHandedBack, status: client.Retry}, false
	case r.mixed && errors.Is(err, errStillRunning):
		divided = true
	case isHandBack:
		v = verdict{error: errHandedBack, status: client.Retry, delay: handBack.Delay}
	case !chosen:
		v = s.failure(err, m.DeliveryAttempt-m.UncountedAttempts)
	}
	if !errors.Is(v.error, errHandedBack) {
		v.error = errors.New(err.Error()) // with the handler's wrapping, and without calling its code under the mutex
		v = v.withRules(rules, err, m.DeliveryAttempt-m.UncountedAttempts)
	}
	if !divided && v.status != client.Retry {
		s.Logger.WarnContext(r.lease.ctx, "handler failed",
			"partition", m.Partition, "transactionId", m.TransactionID, "attempt", m.DeliveryAttempt, "error", err)
	}

	s.pool.mu.Lock()
	defer s.pool.mu.Unlock()

	if divided {
		s.divide(r, true)
		return
	}
	if r.mixed && n < len(r.messages) && v.status != client.Retry {
		s.rejectFirst(r, n, v)
		return
	}
	s.reject(r, v)
}

// withRules applies a job's own rules to the verdict on a handler's error.
func (v verdict) withRules(rules jobrules.Rules, err error, attempt int) verdict {
	if v.status == client.AckFailed {
		v.retryLimit = rules.RetryLimit
	}
	if v.isDefault && rules.Backoff != nil {
		v.delay = rules.Backoff(attempt)
		v.isDefault = false
	}
	if v.status != client.Retry && rules.Describe != nil {
		v.error = errors.New(rules.Describe(err))
	}
	return v
}

// rejectFirst applies the verdict to the keys of a mixed run's first n messages, and hands the other keys back.
func (s *source) rejectFirst(r *run, n int, v verdict) {
	failed := make(map[int64]bool, n) // replayed messages are not in offset order
	for i := range n {
		failed[r.messages[i].Offset] = true
	}
	parts := s.splitByKey(r.lease, r.messages)
	r.messages = nil

	for i := range parts {
		if failed[parts[i].messages[0].Offset] {
			parts[i].results = r.results
			s.reject(&parts[i], v)
		} else {
			s.handBack(&parts[i])
		}
	}
}

// divide replaces a run with one for each of its keys.
func (s *source) divide(r *run, singly bool) {
	parts := s.splitByKey(r.lease, r.messages)
	r.messages = nil

	for i := range parts {
		parts[i].singly = singly
		s.enqueue(&parts[i])
	}
}

// postponeUnknown delays the first message, whose schema version has no handler, and with it its key.
func (s *source) postponeUnknown(r *run) {
	m := &r.messages[0]

	s.pool.mu.Lock()
	quiet := time.Since(s.unknownVersionLogged) < unknownVersionDelay
	if !quiet {
		s.unknownVersionLogged = time.Now()
	}
	if r.mixed {
		s.divide(r, false)
	} else {
		s.reject(r, verdict{error: errHandedBack, status: client.Retry, delay: unknownVersionDelay})
	}
	s.pool.mu.Unlock()

	if !quiet {
		s.Logger.ErrorContext(r.lease.ctx, "no handler for this schema version; the message waits",
			"schemaVersion", m.SchemaVersion, "partition", m.Partition)
	}
}
