package memorybroker

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"waggle/client"
	"waggle/client/internal/taskhook"
	"waggle/client/worker"
	"waggle/internal/domain/taskinfo"
)

// The defaults of an app's queues, and a broker's limits.
const (
	defaultRetryLimit = 19
	maxQueueBackoff   = 4 * time.Hour
	maxRetryDelay     = 24 * time.Hour
	maxErrorBytes     = 1024
)

// next returns the job to deliver, or nil: the earliest, and among those that can start, that of the highest priority.
// If all that remain wait for children, those lack a handler. It then returns nil, rather than let the waits time out.
func (b *Broker) next() *job {
	var first *job
	onlyParents := true
	for _, j := range b.notBehindKeys() {
		if !b.findHandler(j) || b.lacksPlace(j) {
			continue
		}

		onlyParents = onlyParents && j.awaitsChild(b.now)
		if first == nil || b.precedes(j, first) {
			first = j
		}
	}
	if onlyParents {
		return nil
	}
	return first
}

// notBehindKeys returns the jobs that can start when they are due, by arrival. A woken job passes the later jobs of its
// key, unless one of them runs.
func (b *Broker) notBehindKeys() []*job {
	type queueKey struct{ queue, key string }
	taken := map[queueKey]bool{}
	for _, j := range b.open {
		if j.interrupt != nil {
			taken[queueKey{j.item.Queue, j.item.Key}] = true
		}
	}

	byArrival := slices.Clone(b.open)
	slices.SortStableFunc(byArrival, func(a, b *job) int { return cmp.Compare(a.arrival, b.arrival) })

	var free []*job
	for _, j := range byArrival {
		key := queueKey{j.item.Queue, j.item.Key}
		if j.interrupt != nil || key.key != "" && taken[key] {
			continue
		}
		free = append(free, j)
		if !j.isSuspended(b.now) {
			taken[key] = true
		}
	}
	return free
}

func (b *Broker) precedes(j, other *job) bool {
	start, otherStart := b.startOf(j), b.startOf(other)
	switch {
	case start != otherStart:
		return start < otherStart
	case j.rank != other.rank:
		return j.rank < other.rank
	}
	return j.hasTurnBefore(other)
}

func (b *Broker) findHandler(j *job) bool {
	if j.handler != nil {
		return true
	}

	for _, app := range b.apps {
		if handler, rules, found := app.Handler(j.item.Queue, j.task()); found {
			j.handler, j.rules = &handler, rules
			j.budgets = b.budgetsOf(j)
			return true
		}
	}
	return false
}

// deliver runs one attempt, and acts on its outcome.
func (b *Broker) deliver(j *job, callers int) {
	outcome := b.callHandler(j, callers)
	if outcome.Progress != "" {
		j.progress = json.RawMessage(outcome.Progress)
	}
	if j.hasEnded() { // with its last undo
		return
	}
	if j.waits != nil {
		b.suspend(j)
		return
	}
	if j.undoing != nil && outcome.Status == client.Completed {
		outcome = worker.OutcomeOf(errNotUndone)
	}
	j.record(outcome)

	retryLimit := defaultRetryLimit
	if j.rules.RetryLimit != nil {
		retryLimit = *j.rules.RetryLimit
	}

	switch {
	case outcome.Status == client.Completed:
		b.end(j, client.JobCompleted)
	case j.isCancelled && j.undoing == nil:
		b.giveUp(j, client.JobCancelled)
	case outcome.Status == client.DeadLetter, j.failures > retryLimit:
		b.giveUp(j, client.JobDeadLettered)
	case outcome.HasDelay:
		j.due = b.now + max(outcome.Delay, time.Millisecond) // a job that polls must let others run
	case j.rules.Backoff != nil:
		j.due = b.now + min(max(j.rules.Backoff(j.failures), 0), maxRetryDelay)
	default:
		j.due = b.now + min(time.Second<<min(j.failures-1, defaultRetryLimit), maxQueueBackoff)
	}
}

// callHandler releases the mutex meanwhile.
func (b *Broker) callHandler(j *job, callers int) worker.Outcome {
	b.wake(j)
	j.lease = uuid.NewString()
	message := client.Message{
		ID: j.id, TransactionID: j.id, Group: taskinfo.Group, CreatedAt: time.Now(), Key: j.item.Key,
		Data: bytes.Clone(j.item.Payload), Headers: maps.Clone(j.item.Headers), DeliveryAttempt: len(j.attempts) + 1,
		LeaseID: j.lease,
	}
	ctx := context.WithValue(b.handlerContext(), callersKey{}, callers+1)
	ctx = taskhook.WithClock(ctx, b.clock)
	ctx, cancel := context.WithTimeoutCause(ctx, j.rules.Timeout, worker.ErrHandlerTimeout)
	defer cancel()
	ctx, j.interrupt = context.WithCancelCause(ctx)

	handler := j.handler
	leaveLimits := b.enterLimits(j)
	b.running++
	b.mu.Unlock()
	defer func() {
		b.mu.Lock()
		b.running--
		leaveLimits()
		j.interrupt = nil
		j.lease = ""
		b.notify()
	}()

	outcome := handler.Try(ctx, message)
	timedOut := errors.Is(context.Cause(ctx), worker.ErrHandlerTimeout)
	if timedOut && outcome.Err != nil && !errors.Is(outcome.Err, worker.ErrHandlerTimeout) {
		outcome.Err = fmt.Errorf("%w: %w", worker.ErrHandlerTimeout, outcome.Err)
	}
	return outcome
}

// record adds an attempt to the job's history.
func (j *job) record(outcome worker.Outcome) {
	attempt := client.JobAttempt{Attempt: len(j.attempts) + 1, EndedAt: time.Now(), Outcome: string(outcome.Status)}
	if outcome.Err != nil && outcome.Status != client.Retry {
		j.failures++
		text := j.rules.Describe(outcome.Err)
		attempt.Error = strings.ToValidUTF8(text[:min(len(text), maxErrorBytes)], "")
	}
	j.attempts = append(j.attempts, attempt)

	if outcome.Err == nil && outcome.Result != "" {
		j.result = json.RawMessage(outcome.Result)
	}
}
