package delivery

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
)

// Verdict is what a consumer says of a message.
type Verdict uint8

// The verdicts. Failed counts towards the retry limit, and Retry does not. NotStarted is not even a delivery.
const (
	Completed Verdict = iota
	Failed
	Retry
	DeadLetter
	NotStarted
)

// Ack names a message by offset, by transaction ID, or by both.
type Ack struct {
	// Partition is the partition's row ID.
	Partition int64
	// Offset is -1 if it is not known.
	Offset int64
	// TransactionID may be empty if Offset is known.
	TransactionID string
	// Lease must hold the message. The zero UUID skips that check.
	Lease uuid.UUID
	// OneOf, if it is set and Lease is zero, must accept the lease that holds the message.
	OneOf func(lease uuid.UUID) bool
	// Verdict is the ack's status.
	Verdict Verdict
	// Error is the reason for a negative ack.
	Error string
	// Delay, if not nil, replaces the queue's back-off.
	Delay *time.Duration
	// PreferQueueBackoff ignores Delay after a failure, if the queue has a back-off.
	PreferQueueBackoff bool
	// OnlyWaiting refuses a message that is leased.
	OnlyWaiting bool
}

// allows reports whether the message is in the lease that the ack requires.
func (a *Ack) allows(m *message) bool {
	switch {
	case a.Lease != uuid.Nil:
		return m.leased && m.lease == a.Lease
	case a.OneOf != nil:
		return m.leased && a.OneOf(m.lease)
	default:
		return true
	}
}

// Outcome is what became of an Ack.
type Outcome uint8

// The outcomes. Only Applied changes the message.
const (
	Applied Outcome = iota
	// StaleLease: the lease does not hold the message.
	StaleLease
	// Settled: the message was settled before.
	Settled
	// NotFound: no open message has this transaction ID, or the group has not read this offset.
	NotFound
	// Ambiguous: several messages have this transaction ID.
	Ambiguous
	// StillLeased: the message is leased, and the ack has OnlyWaiting.
	StillLeased
	// TooFarAhead: reading up to the message would exceed MaxOpen.
	TooFarAhead
	// Unreadable: the message cannot be decoded.
	Unreadable
	// Deferred: the transaction has read too much, and the ack must be sent again.
	Deferred
)

// Acked is the result of an Ack.
type Acked struct {
	// Outcome says whether the ack was applied.
	Outcome Outcome
	// DeadLettered says that the ack wrote a dead letter.
	DeadLettered bool
	// LeaseReleased says that the ack's lease holds no more messages.
	LeaseReleased bool
	// Err is set with Unreadable.
	Err error
}

// ack applies the acks of one request. All are checked against the state before any of them, so that their order in
// the request does not matter.
func (r *rules) ack(acks []Ack) ([]Acked, error) {
	results := make([]Acked, len(acks))
	targets := make([]*message, len(acks))
	r.findByID(acks, targets, results)
	if err := r.expectNotOpen(acks); err != nil {
		return nil, err
	}

	var negative []int
	for i := range acks {
		if err := r.resolve(&acks[i], len(acks), &targets[i], &results[i]); err != nil {
			return nil, err
		}
		if results[i].Outcome == Applied && acks[i].Verdict != Completed {
			negative = append(negative, i)
		}
	}

	for i, m := range targets {
		if results[i].Outcome == Applied && acks[i].Verdict == Completed && !m.settled {
			r.settle(m)
			r.freed = true
		}
	}
	if err := r.rejectAll(acks, negative, targets, results); err != nil {
		return nil, err
	}

	for i := range results {
		_, holds := r.leases[acks[i].Lease]
		results[i].LeaseReleased = results[i].Outcome == Applied && acks[i].Lease != uuid.Nil && !holds
	}
	return results, nil
}

// findByID finds the messages of acks without an offset: in their lease, or else in their partition.
func (r *rules) findByID(acks []Ack, targets []*message, results []Acked) {
	type scope struct {
		lease     uuid.UUID
		partition int64
	}
	type name struct {
		partition int64
		id        uint64
	}

	var scopes map[scope]map[name][]int
	for i := range acks {
		ack := &acks[i]
		if ack.Offset >= 0 {
			continue
		}
		in := scope{lease: ack.Lease}
		if ack.Lease == uuid.Nil {
			in.partition = ack.Partition
		}
		if scopes == nil {
			scopes = map[scope]map[name][]int{}
		}
		if scopes[in] == nil {
			scopes[in] = map[name][]int{}
		}
		wanted := name{ack.Partition, hashID(ack.TransactionID)}
		scopes[in][wanted] = append(scopes[in][wanted], i)
	}

	for in, wanted := range scopes {
		r.eachIn(in.lease, in.partition, func(m *message) {
			for _, i := range wanted[name{m.partition.id, m.id}] {
				if !acks[i].allows(m) {
					continue
				}
				if targets[i] != nil {
					results[i].Outcome = Ambiguous
				}
				targets[i] = m
			}
		})
	}
}

// eachIn visits the messages of a lease or, for the zero UUID, of a partition.
func (r *rules) eachIn(lease uuid.UUID, partitionID int64, visit func(*message)) {
	if lease != uuid.Nil {
		for m := range r.leases[lease] {
			visit(m)
		}
		return
	}

	if p := r.partitions[partitionID]; p != nil {
		for _, m := range p.byOffset {
			visit(m)
		}
	}
}

// resolve sets the target of an ack that may be applied, and the outcome of any other.
func (r *rules) resolve(ack *Ack, acksInRequest int, target **message, result *Acked) error {
	if r.hasEnded(ack.Lease) {
		result.Outcome = StaleLease
	}
	if result.Outcome != Applied {
		return nil
	}

	if ack.Offset >= 0 {
		if r.find(ack.Partition, ack.Offset) == nil {
			err := r.resolveNotOpen(ack, acksInRequest, result)
			if err != nil || result.Outcome != Applied {
				return err
			}
		}
		*target = r.find(ack.Partition, ack.Offset)
	}

	result.Outcome = ack.outcomeFor(*target)
	return nil
}

// outcomeFor checks the ack against its open message, which is nil if there is none.
func (a *Ack) outcomeFor(m *message) Outcome {
	switch {
	case m == nil, a.TransactionID != "" && m.id != hashID(a.TransactionID):
		return NotFound
	case !a.allows(m):
		return StaleLease
	case a.OnlyWaiting && m.leased:
		return StillLeased
	default:
		return Applied
	}
}

// expectNotOpen announces the partitions that resolveNotOpen will need.
func (r *rules) expectNotOpen(acks []Ack) error {
	var wanted []want
	for i := range acks {
		ack := &acks[i]
		if ack.Offset >= 0 && r.find(ack.Partition, ack.Offset) == nil && !r.hasEnded(ack.Lease) {
			wanted = append(wanted, want{partition: ack.Partition})
		}
	}
	return r.log.expectPartitions(wanted)
}

// hasEnded reports whether a lease is named and holds nothing.
func (r *rules) hasEnded(lease uuid.UUID) bool { return lease != uuid.Nil && r.leases[lease] == nil }

// resolveNotOpen handles an offset that is settled or unread. An unread message can be completed without a lease: it
// is opened, together with those before it.
func (r *rules) resolveNotOpen(ack *Ack, acksInRequest int, result *Acked) error {
	at, err := r.log.position(ack.Partition)
	if err != nil {
		return err
	}

	switch {
	case at.gone || at.noCursor || ack.Offset >= at.end:
		result.Outcome = NotFound
	case ack.Offset < at.next:
		result.Outcome = Settled
	case ack.Lease != uuid.Nil || ack.OneOf != nil || ack.Verdict != Completed:
		result.Outcome = NotFound
	case int64(r.open)+ack.Offset-at.next >= int64(MaxOpen+acksInRequest):
		result.Outcome = TooFarAhead
	default:
		return r.readThrough(ack, at, result)
	}
	return nil
}

func (r *rules) readThrough(ack *Ack, at *position, result *Acked) error {
	for at.next <= ack.Offset {
		if r.log.exhausted() {
			result.Outcome = Deferred
			return nil
		}

		record, err := r.log.unread(ack.Partition)
		if isUnreadable(err) {
			*result = Acked{Outcome: Unreadable, Err: err}
			return nil
		}
		if err != nil {
			return err
		}
		if record == nil && at.next <= ack.Offset {
			r.markRead(ack.Partition, at.next-1)
			result.Outcome = Deferred
			return nil
		}
		if record == nil || record.Offset > ack.Offset {
			result.Outcome = Settled // it has been removed from the log
			return nil
		}

		var waiting status
		if wait := r.untilVisible(record, at); wait > 0 {
			r.setDue(&waiting, wait)
		}
		if r.find(ack.Partition, record.Offset) == nil { // else it is being replayed
			r.admit(record, waiting)
		}
		r.markRead(ack.Partition, record.Offset)
		r.freed = true
		at.next = record.Offset + 1
	}
	return nil
}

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
	for _, i := range negative {
		m := targets[i]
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
		if results[i].Outcome != Applied {
			continue
		}

		returned[m] = struct{}{}
		for _, follower := range later {
			r.giveBack(follower)
			returned[follower] = struct{}{}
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
	return ack.Verdict == Failed && int(m.failures) >= r.policy.RetryLimit
}

// reject applies one negative ack.
func (r *rules) reject(m *message, ack *Ack, result *Acked) error {
	r.freed = true
	exhausted := r.exhausts(ack, m)
	switch {
	case ack.Verdict == NotStarted && m.leased:
		r.giveBack(m)
		r.delay(m, m.status, ack.delayOr(0))
		return nil
	case ack.Verdict != DeadLetter && !exhausted:
		r.scheduleRetry(m, ack)
		return nil
	case exhausted && !r.policy.KeepsLetters:
		r.settle(m)
		return nil
	case r.log.exhausted():
		result.Outcome = Deferred
		return nil
	}

	letters := r.counts.DeadLetters
	err := r.deadLetter(m, cmp.Or(ack.Error, m.lastError, "Retries exhausted"))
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
	if ack.Error != "" {
		next.lastError = shorten(ack.Error)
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

// shorten copies the start of an error text.
func shorten(text string) string {
	if len(text) > maxErrorBytes {
		text = text[:maxErrorBytes]
	}
	return strings.Clone(strings.ToValidUTF8(text, ""))
}
