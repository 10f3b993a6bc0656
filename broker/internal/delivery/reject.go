package delivery

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"waggle/internal/domain/jobinfo"

	"github.com/google/uuid"
)

// retriesExhausted is the error of a dead letter whose acks have had none.
const retriesExhausted = "Retries exhausted"

// rejectAll applies negative acks in offset order, so that only the first failure of a key is counted.
func (r *rules) rejectAll(acks []Ack, negative []int, targets []*message, results []Acked) error {
	slices.SortFunc(negative, func(a, b int) int {
		return cmp.Or(
			cmp.Compare(targets[a].offset, targets[b].offset),
			cmp.Compare(severity(acks[b].Verdict), severity(acks[a].Verdict)),
		)
	})

	var letters []*message
	for _, i := range negative {
		if acks[i].Verdict == DeadLetter || r.exhausts(&acks[i], targets[i]) && r.policy.KeepsLetters {
			letters = append(letters, targets[i])
		}
	}
	if err := r.log.expectMessages(letters); err != nil {
		return err
	}

	returned := map[*message]struct{}{}
	// The later acks of a key share the result of one whose body is cold, because they depend on its outcome.
	cold := map[*message]Acked{}
	for _, i := range negative {
		m := targets[i]
		if result, isHeld := cold[m]; isHeld {
			results[i] = result
			continue
		}

		_, handled := returned[m]
		if handled && (acks[i].Verdict != DeadLetter || m.settled) {
			continue
		}
		if m.settled {
			results[i].Outcome = Settled
			continue
		}

		later := m.laterInLease()
		if err := r.reject(m, &acks[i], &results[i]); err != nil {
			return err
		}
		if isCold(results[i].Err) {
			for _, held := range append(later, m) {
				cold[held] = results[i]
			}
		}
		if results[i].Outcome != Applied {
			continue
		}

		returned[m] = struct{}{}
		for _, follower := range later {
			returned[follower] = struct{}{}
		}
		if err := r.giveBackAll(later); err != nil {
			return err
		}
	}
	return nil
}

func severity(verdict Verdict) int {
	return slices.Index([]Verdict{NotStarted, Retry, Failed, DeadLetter}, verdict)
}

// laterInLease returns the later messages of m's key that its lease holds.
func (m *message) laterInLease() []*message {
	if m.chain == nil || !m.leased {
		return nil
	}

	var later []*message
	for element := m.inChain.Next(); element != nil; element = element.Next() {
		next := messageOf(element)
		if !next.leased || next.lease != m.lease {
			break
		}
		later = append(later, next)
	}
	return later
}

// exhausts reports whether the ack is a failure that is not retried.
func (r *rules) exhausts(ack *Ack, m *message) bool {
	limit := r.policy.RetryLimit
	if ack.RetryLimit != nil {
		limit = *ack.RetryLimit
	}
	return ack.Verdict == Failed && int(m.failures) >= limit
}

// reject applies one negative ack.
func (r *rules) reject(m *message, ack *Ack, result *Acked) error {
	switch {
	case m.cancelled && ack.Verdict == NotStarted:
		return r.giveBack(m)
	case m.cancelled:
		return r.endCancelled(m, jobinfo.AttemptCancelled, ack.Error)
	case ack.Verdict == DeadLetter || r.exhausts(ack, m):
		job, err := r.undos.find(m.place())
		if err != nil {
			return err
		}
		if needsUndo(job) {
			return r.rejectUndoable(m, job, ack, result)
		}
	}

	ended := r.ending(m, outcomes[ack.Verdict])
	failed := m.leased && (ack.Verdict == Failed || ack.Verdict == DeadLetter)
	err := r.retryOrGiveUp(m, ack, result)
	if failed && result.Outcome == Applied {
		r.counts.Failed++
	}
	if err != nil || result.Outcome != Applied || !r.timesAttempts() {
		return err
	}

	ended.State = finalState(m, result.DeadLettered)
	ended.errorText = shorten(ack.Error)
	if m.settled {
		ended.value = r.resultOf(ack)
		result.ResultStored = ended.value != ""
	}
	r.record(ended)
	return nil
}

func (r *rules) retryOrGiveUp(m *message, ack *Ack, result *Acked) error {
	r.freed = true
	exhausted := r.exhausts(ack, m)
	switch {
	case ack.Verdict == NotStarted && m.leased:
		err := r.giveBack(m)
		r.delay(m, m.status, ack.delayOr(0))
		return err
	case ack.Verdict != DeadLetter && !exhausted:
		r.scheduleRetry(m, ack)
		return r.keepForRetry(m)
	case exhausted && !r.policy.KeepsLetters:
		r.settle(m)
		return nil
	case r.log.exhausted():
		result.Outcome = Deferred
		return nil
	}

	letters := r.counts.DeadLetters
	err := r.deadLetter(m, cmp.Or(r.storedError(ack.Error), m.lastError, retriesExhausted))
	if isUnreadable(err) {
		*result = Acked{Outcome: Unreadable, Err: err}
		return nil
	}
	result.DeadLettered = r.counts.DeadLetters > letters
	return err
}

func (r *rules) scheduleRetry(m *message, ack *Ack) {
	next := m.status
	next.rejected = next.rejected || m.leased || ack.Verdict == Failed
	next.leased = false
	next.lease = uuid.Nil
	next.due, next.stamp = 0, 0
	if ack.Verdict == Retry && m.leased {
		next.expiries = 0 // its consumer has outlived the run, and has not failed
	}
	if ack.Error != "" {
		next.lastError = r.storedError(shorten(ack.Error))
	}

	var backoff time.Duration
	if ack.Verdict == Failed {
		next.failures++
		backoff = r.policy.Backoff(int(next.failures))
	}
	r.delay(m, next, ack.delayOr(backoff))
}

func (a *Ack) delayOr(backoff time.Duration) time.Duration {
	if a.Delay == nil || a.PreferQueueBackoff && backoff > 0 {
		return backoff
	}
	return *a.Delay
}

// delay stores the status of a message that may be delivered again after the delay.
func (r *rules) delay(m *message, next status, delay time.Duration) {
	if delay > 0 {
		r.setDue(&next, delay)
		r.counts.Delayed++
	}
	r.update(m, next)
}

// storedError returns what an open message or a dead letter stores of a consumer's error.
func (r *rules) storedError(text string) string {
	if r.policy.SealError == nil {
		return text
	}
	return r.policy.SealError(text)
}

// shorten copies the start of an error text.
func shorten(text string) string {
	if len(text) > maxErrorBytes {
		text = text[:maxErrorBytes]
	}
	return strings.Clone(strings.ToValidUTF8(text, ""))
}
