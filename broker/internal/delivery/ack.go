package delivery

import (
	"time"

	"waggle/broker/internal/delivery/store"
	"waggle/internal/domain/jobinfo"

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
	// RetryLimit, if not nil, replaces the queue's.
	RetryLimit *int
	// OnlyWaiting refuses a message that is leased.
	OnlyWaiting bool
	// Result is JSON text for the history, or empty.
	Result string
	// Buried says that a Completed ack only removes a message that has become a dead letter elsewhere, for the cause in
	// Error.
	Buried bool
}

var outcomes = [...]jobinfo.Outcome{
	Completed: jobinfo.AttemptCompleted, Failed: jobinfo.AttemptFailed, Retry: jobinfo.AttemptRetry,
	DeadLetter: jobinfo.AttemptDLQ, NotStarted: "",
}

// resultOf returns the result to store. Only the holder of the lease can write one.
func (r *rules) resultOf(ack *Ack) string {
	if !r.jobs.History || ack.Lease == uuid.Nil && ack.OneOf == nil {
		return ""
	}
	return ack.Result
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
	// TooFarAhead: reading up to the message would exceed maxOpen.
	TooFarAhead
	// Unreadable: the message cannot be decoded or downloaded.
	Unreadable
	// Deferred: the transaction has read too much, and the ack must be sent again.
	Deferred
	// RoundFailed: the ack was repeated after a download, in a round that failed.
	RoundFailed
)

// Acked is the result of an Ack.
type Acked struct {
	// Outcome says whether the ack was applied.
	Outcome Outcome
	// DeadLettered says that the ack wrote a dead letter.
	DeadLettered bool
	// LeaseReleased says that the ack's lease holds no more messages.
	LeaseReleased bool
	// ResultStored says that the ack has settled the message with its result.
	ResultStored bool
	// Err is set with Unreadable and RoundFailed.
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

	for i := range acks {
		if err := r.resolve(&acks[i], len(acks), &targets[i], &results[i]); err != nil {
			return nil, err
		}
	}
	acks, err := r.failCompletions(acks, targets, results)
	if err != nil {
		return nil, err
	}

	var negative []int
	for i := range acks {
		if results[i].Outcome == Applied && acks[i].Verdict != Completed {
			negative = append(negative, i)
		}
	}

	for i, m := range targets {
		if results[i].Outcome == Applied && acks[i].Verdict == Completed && !m.settled {
			r.completeOrSkip(m, &acks[i])
			results[i].ResultStored = r.resultOf(&acks[i]) != ""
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
	if result.Outcome == Applied && r.policy.LacksKey && r.resultOf(ack) != "" {
		*result = Acked{Outcome: Unreadable, Err: errNoKey}
	}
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
	case int64(r.openFromLog())+ack.Offset-at.next >= int64(r.jobs.MaxOpen+acksInRequest):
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

		if err := r.openWaiting(record, at); err != nil {
			return err
		}
	}

	if r.find(ack.Partition, ack.Offset) == nil {
		result.Outcome = Settled // it has been cancelled
	}
	return nil
}

// openWaiting reads past a record without leasing it.
func (r *rules) openWaiting(record *Record, at *position) error {
	cancelled, err := r.log.isCancelled(store.Place{Partition: record.Partition, Offset: record.Offset})
	if err != nil {
		return err
	}

	var waiting status
	if wait := r.untilVisible(record, at); wait > 0 {
		r.setDue(&waiting, wait)
	}
	if !cancelled && r.find(record.Partition, record.Offset) == nil { // else it is being replayed
		r.admit(record, waiting)
	}
	r.markRead(record.Partition, record.Offset)
	r.freed = true
	at.next = record.Offset + 1
	return nil
}

// completeOrSkip applies a Completed ack. If no handler holds the message, the ack may come from an operator or a copy,
// so the history must not claim that the job has succeeded.
func (r *rules) completeOrSkip(m *message, ack *Ack) {
	if m.leased && !ack.Buried {
		r.complete(m, r.resultOf(ack))
		return
	}

	skipped := r.ending(m, "")
	skipped.State = jobinfo.Settled
	if ack.Buried {
		skipped.State = jobinfo.DeadLettered
		skipped.errorText = ack.Error
	}
	r.record(skipped)

	r.settle(m)
	r.freed = true
}
