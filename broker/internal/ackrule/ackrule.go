// Package ackrule decides what a set of acks does to a cursor with partition delivery. It does no I/O: every ack path
// resolves its messages to offsets, calls Decide, and stores the decision.
package ackrule

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"waggle/broker/internal/options"
	"waggle/fault"
)

// Error texts of a Result.
const (
	InvalidLease     = "invalid or expired lease"
	AlreadyCommitted = "already committed: the cursor moved past this message before this ack"
	Unresolvable     = "unresolvable: transaction not in the ack window (hash purged or never pushed); " +
		"if leased, the message redelivers"
)

const exhausted = "Retries exhausted"

// noSignal is the first signal of a set that has none.
const noSignal = math.MaxInt64

// Status is what a consumer says of a message.
type Status uint8

// The statuses, as in broker.AckStatus.
const (
	Completed Status = iota
	Failed
	Retry
	DLQ
)

// Cursor is a cursor as an ack finds it.
type Cursor struct {
	// Committed is the last completed offset. BatchEnd is the last leased one, and counts only while Live.
	Committed, BatchEnd int64
	Live                bool
	// Retry counts the failures of the message at FailedOffset. A failure of another message starts a new count.
	Retry        int
	FailedOffset int64
	// StrictQueen selects Queen's rules. Without back-off or sequential acks, one count serves all messages until a
	// lease is completed or a message is given up. A message that runs out of retries completes those before it, and a
	// negative ack without a live lease succeeds.
	StrictQueen bool
	// Conflates says that the group is given only the newest record, which is at BatchEnd while Live.
	Conflates bool
	// countsPerMessage restarts the retry count whenever the cursor advances.
	countsPerMessage bool
	// sparesEarlier keeps a message that runs out of retries from completing unacknowledged ones before it.
	sparesEarlier bool
}

// Item is a broker.AckItem with the offset of its message, which is -1 if that was not found.
type Item struct {
	Offset     int64
	Status     Status
	Err        string
	Delay      *time.Duration
	Sequential bool

	PreferQueueBackoff bool
}

// Result answers an Item. It converts to broker.AckResult, which describes the fields.
type Result struct {
	Success                             bool
	Error                               string
	LeaseReleased, DLQ, Noop, Conflated bool
	Skipped                             int64
	Cause                               fault.Cause
	ResultStored                        bool
}

// Decision is what an ack set does to its cursor.
type Decision struct {
	// Committed and Retry are the cursor's new values. Release ends its lease.
	Committed int64
	Retry     int
	Release   bool
	// Bury is the offset to dead-letter, -1 for none; Cause is its error text.
	Bury  int64
	Cause string
	// Failures counts the earlier failures of the message that is given up.
	Failures int
	// Signalled says that records after Committed are delivered again.
	Signalled bool
	// Delay withholds the partition from the group. backOff asks for the queue's computed delay.
	Delay   time.Duration
	backOff bool
	// Recount resets the delivery attempts of the messages that were not started.
	Recount bool
	// Signal is the offset of the message that has the negative ack, if Signalled.
	Signal int64
	// MovesCount says that Signal becomes the cursor's FailedOffset.
	MovesCount bool
	// IsolateTo, if positive, has the messages up to this offset delivered singly, so that each gets its own ack.
	IsolateTo int64
	// ReplayBuried says that a replay has become a dead letter again.
	ReplayBuried bool
	// Ended is for statistics.
	Ended Ended
	// Results answers the items in order.
	Results []Result
}

// Decide applies the ack rules with the queue's retry options.
func Decide(o *options.Options, c Cursor, items []Item) Decision {
	sequential := slices.ContainsFunc(items, func(item Item) bool { return item.Sequential })
	c.countsPerMessage = !c.StrictQueen || o.RetryBackoffMs > 0 || sequential
	if o.RetryBackoffMs > 0 && slices.ContainsFunc(items, Item.prefersBackoff) {
		items = withoutFallbackDelays(items)
	}

	signal := firstSignal(c, items)
	isOtherMessage := c.Live && signal != noSignal && signal != c.FailedOffset
	canIsolate := !c.StrictQueen && !c.Conflates && !sequential
	// Two messages that fail in turn would restart each other's count for ever.
	failsInTurn := isOtherMessage && c.Retry > 0 && signal < c.FailedOffset
	c.sparesEarlier = canIsolate
	if isOtherMessage && !c.StrictQueen {
		c.Retry = 0
	}

	d := decideAck(c, items, o.RetryLimit, o.KeepsLetters())
	d.MovesCount = isOtherMessage && d.Retry > 0
	if canIsolate && failsInTurn && d.MovesCount {
		d.IsolateTo = c.FailedOffset
	}
	if !c.Live && !c.StrictQueen {
		d.refuseSignals(items)
	}
	d.Ended = countEnded(c, items, &d)
	d.Recount = sequential && d.Signalled
	if d.Signalled {
		d.Signal = signal
	}
	if d.backOff {
		d.Delay = o.Backoff(max(d.Retry, 1), rand.Float64())
	}
	return d
}

func (item Item) prefersBackoff() bool { return item.Status == Failed && item.PreferQueueBackoff }

// withoutFallbackDelays returns a copy without the delays that give way to the queue's back-off.
func withoutFallbackDelays(items []Item) []Item {
	items = slices.Clone(items)
	for i := range items {
		if items[i].prefersBackoff() {
			items[i].Delay = nil
		}
	}
	return items
}

// decideAck applies a set of acks to a cursor. deadLetters says that the queue keeps what runs out of retries.
func decideAck(c Cursor, items []Item, retryLimit int, deadLetters bool) Decision {
	d := Decision{Committed: c.Committed, Retry: c.Retry, Bury: -1, Results: make([]Result, len(items))}
	signal, worst := int64(-1), Completed
	for i, item := range items {
		switch {
		case item.Offset < 0:
			d.Results[i].Error = Unresolvable
		case item.Offset <= c.Committed && item.Status == Completed:
			d.Results[i].Success, d.Results[i].Noop = true, true
		case item.Offset <= c.Committed:
			d.Results[i].Error = AlreadyCommitted
		default:
			d.Results[i].Success = true
			if item.Status == Completed {
				break
			}
			if signal < 0 || item.Offset < signal || item.Offset == signal && graver(item.Status, worst) {
				signal, worst = item.Offset, item.Status
			}
		}
	}
	for _, item := range items {
		if item.Status == Completed && item.Offset > d.Committed && (signal < 0 || item.Offset < signal) {
			d.Committed = item.Offset
		}
	}
	if c.countsPerMessage && d.Committed > c.Committed {
		d.Retry = 0
	}
	switch {
	case signal >= 0 && c.Live:
		d.Signalled, d.Release = true, true
		isExhausted := worst == Failed && d.Retry >= retryLimit
		if isExhausted && c.sparesEarlier && signal > d.Committed+1 {
			d.IsolateTo = signal
			d.scheduleRetry(signal, worst, items)
			break
		}
		d.applySignal(signal, worst, items, retryLimit, deadLetters)
	case signal < 0 && c.Live && d.Committed >= c.BatchEnd:
		d.Release, d.Retry = true, 0
	}
	for i := range d.Results {
		if d.Results[i].Success {
			d.Results[i].LeaseReleased, d.Results[i].DLQ, d.Results[i].Conflated = d.Release, d.Bury >= 0, c.Conflates
			if c.Conflates {
				d.Results[i].Skipped = max(d.Committed-c.Committed-1, 0)
			}
		}
	}
	return d
}

func (d *Decision) applySignal(signal int64, worst Status, items []Item, retryLimit int, deadLetters bool) {
	switch {
	case worst == Retry:
		d.scheduleRetry(signal, worst, items)
		return
	case worst == Failed && d.Retry < retryLimit:
		d.Retry++
		d.scheduleRetry(signal, worst, items)
		return
	case worst == DLQ || deadLetters:
		d.Bury = signal
	}
	d.Failures = d.Retry
	d.Committed, d.Retry = signal, 0
	d.Cause = causeAt(signal, items)
}

// refuseSignals reports that negative acks have had no effect, because the cursor has no live lease.
func (d *Decision) refuseSignals(items []Item) {
	for i, item := range items {
		if item.Status != Completed && d.Results[i].Success {
			d.Results[i] = Result{Error: InvalidLease}
		}
	}
}

// KeepNothing gives the record up without a dead letter.
func (d *Decision) KeepNothing() {
	d.Bury = -1
	for i := range d.Results {
		d.Results[i].DLQ = false
	}
}

// graver orders the signals at one offset: dlq before failed before retry.
func graver(a, b Status) bool {
	rank := []Status{DLQ, Failed, Retry, Completed}
	return slices.Index(rank, a) < slices.Index(rank, b)
}

// causeAt is the error text of the item at the poison offset, else the first one of a nack, else a fixed text.
func causeAt(signal int64, items []Item) string {
	first := ""
	for _, item := range items {
		if item.Status == Completed || item.Err == "" {
			continue
		}
		if item.Offset == signal {
			return item.Err
		}
		if first == "" {
			first = item.Err
		}
	}
	if first == "" {
		return exhausted
	}
	return first
}

// firstSignal returns the lowest offset after the cursor that has a negative ack.
func firstSignal(c Cursor, items []Item) int64 {
	first := int64(noSignal)
	for _, item := range items {
		if item.Status != Completed && item.Offset > c.Committed {
			first = min(first, item.Offset)
		}
	}
	return first
}

// scheduleRetry sets the delay before the record at offset is redelivered: the longest that its acks ask for, or else
// the queue's back-off after a failure.
func (d *Decision) scheduleRetry(offset int64, status Status, items []Item) {
	d.backOff = status == Failed
	for _, item := range items {
		if item.Offset == offset && item.Status != Completed && item.Delay != nil {
			d.backOff, d.Delay = false, min(max(d.Delay, *item.Delay), options.MaxRetryDelay)
		}
	}
}

// HandedAfter bounds from below the offsets of the live lease that its consumer was given.
func (c Cursor) HandedAfter() int64 {
	if c.Conflates {
		return c.BatchEnd - 1
	}
	return c.Committed
}

// Accept reports success for the items at the places.
func (d *Decision) Accept(places []int) {
	for _, k := range places {
		d.Results[k] = Result{Success: true}
	}
}
