package delivery

import (
	"errors"
	"fmt"

	"waggle/internal/domain/jobinfo"
)

// expire ends the leases and retry delays that are over.
func (r *rules) expire() error {
	now := r.now.UnixMicro()
	if r.undos != nil {
		r.undos.expectCancelled(r.timers.leading(r.open, func(m *message) bool { return m.due <= now }))
	}

	for m := r.timers.first(); m != nil && m.due <= now; m = r.timers.first() {
		r.freed = true
		if m.delayed {
			m.delayed = false
			r.place(m)
			continue
		}
		if err := r.expireLease(m); err != nil {
			return err
		}
	}
	return nil
}

func (r *rules) expireLease(m *message) error {
	if m.cancelled {
		return r.endCancelled(m, jobinfo.AttemptCancelled, "")
	}

	r.counts.Failed++
	ended := r.ending(m, jobinfo.AttemptExpired)
	if r.countExpiry(m) {
		// After an unreadable one, a broker that has the key delivers it again; for a tiered body, see awaitsLetter.
		if err := r.endAtLimit(m, ended); !isUnreadable(err) {
			return err
		}
	}
	r.record(ended)
	return nil
}

// countExpiry reports whether the message has reached the delivery limit. That needs it to have been leased alone:
// otherwise another message may have caused the expiry.
func (r *rules) countExpiry(m *message) (isAtLimit bool) {
	wasAlone := m.class() == suspect
	limit := r.policy.DeliveryLimit

	next := m.status
	next.leased = false
	next.due, next.stamp = 0, 0
	if limit > 0 {
		next.expiries++
	}
	r.update(m, next)
	return limit > 0 && wasAlone && int(m.expiries) >= limit
}

// endAtLimit gives up on a message that has reached the delivery limit, and records the entry. It changes nothing if
// the message is unreadable.
func (r *rules) endAtLimit(m *message, ended entry) error {
	job, err := r.undos.find(m.place())
	if err != nil {
		return err
	}
	if needsUndo(job) {
		return r.giveUp(m, job, ended, jobinfo.DeadLettered, failure{Error: limitReached(m), Failures: int(m.failures)})
	}

	letters := r.counts.DeadLetters
	if err := r.deadLetter(m, limitReached(m)); err != nil {
		return err
	}

	ended.State = finalState(m, r.counts.DeadLetters > letters)
	r.record(ended)
	r.counts.Poisoned++
	r.freed = true
	return nil
}

func limitReached(m *message) string {
	return fmt.Sprintf("Delivery limit reached: lease expired on delivery %d", m.attempts)
}

// awaitsLetter reports whether a message's last expiry would have dead-lettered it, had its tiered body been in memory.
// It holds no lease meanwhile. The claim that can read it writes the letter instead of delivering it.
func (r *rules) awaitsLetter(m *message) bool {
	limit := r.policy.DeliveryLimit
	return r.policy.Tiered && limit > 0 && m.expiries > suspectAfter && int(m.expiries) >= limit
}

// deadLetter settles a message and keeps a copy, unless it has been removed from the log.
func (r *rules) deadLetter(m *message, cause string) error {
	return r.deadLetterAfter(m, cause, int(m.failures))
}

// deadLetterAfter is deadLetter with another number of failures than the message's.
func (r *rules) deadLetterAfter(m *message, cause string, failures int) error {
	record, err := r.log.content(m)
	if err != nil {
		return err
	}

	if record != nil {
		letter := Letter{Record: record, Cause: cause, Failures: failures, Sealed: r.policy.SealsLetters}
		if err := r.log.deadLetter(letter); err != nil {
			return err
		}
		r.counts.DeadLetters++
	} else {
		r.noteDropped(m, "")
	}
	r.settle(m)
	return nil
}

// locate returns the group's position in a partition, and settles the open messages that retention has removed.
// Leased ones stay: they can still be acknowledged, and still hold their key.
func (r *rules) locate(partitionID int64) (*position, error) {
	at, err := r.log.position(partitionID)
	if err != nil {
		return nil, err
	}

	p := r.partitions[partitionID]
	if p == nil {
		return at, nil
	}

	for element := p.messages.Front(); element != nil; {
		m := messageOf(element)
		element = element.Next()
		if m.offset >= at.start && !at.gone {
			break
		}
		if !m.leased {
			r.drop(m)
		}
	}
	return at, nil
}

func isUnreadable(err error) bool {
	_, unreadable := errors.AsType[*UnreadableError](err)
	return unreadable
}
