package sqsledger

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// rule names a way in which a history can be wrong.
type rule string

const (
	ruleLost           rule = "lost"
	ruleStoredTwice    rule = "has several IDs"
	ruleTooEarly       rule = "received before its delay"
	ruleWhileInvisible rule = "received while invisible"
	ruleAfterDelete    rule = "received after its delete"
	ruleCountStalls    rule = "receive count did not rise"
	ruleFirstReceive   rule = "wrong first receive time"
	ruleHandleRefused  rule = "current receipt handle refused"
	ruleNotRedriven    rule = "received more often than the redrive policy allows"
	ruleWrongGroup     rule = "received in another group"
	ruleOutOfOrder     rule = "overtook an earlier message of its group"
)

// maxReceives is the maxReceiveCount of every redrive policy.
const maxReceives = 3

type violation struct {
	rule rule
	// evidence describes the message and the deliveries concerned.
	evidence string
}

// audit reports only what no timing of the requests within their spans, and no outcome of the unanswered ones,
// can explain. It also allows for deliveries whose response was lost.
type audit struct {
	fifo       bool
	violations []violation
}

// audit checks a history whose queues have been drained.
func (h *history) audit() []violation {
	a := &audit{fifo: h.fifo}
	groups := map[string][]*message{}
	for _, m := range h.messages {
		a.checkMessage(m)
		groups[m.group] = append(groups[m.group], m)
	}

	if h.fifo {
		for _, messages := range groups {
			a.checkGroup(messages)
		}
	}
	return a.violations
}

func (a *audit) report(rule rule, m *message, deliveries ...*delivery) {
	evidence := fmt.Sprintf("%q, sent at %v with the IDs %v", m.body, m.sent, m.ids)
	for _, d := range deliveries {
		evidence += fmt.Sprintf("\n\t%+v", *d)
	}
	a.violations = append(a.violations, violation{rule, evidence})
}

func (a *audit) checkMessage(m *message) {
	if m.lost() {
		a.report(ruleLost, m, m.deliveries...)
	}

	ids := slices.Clone(m.ids)
	all := slices.Concat(m.deliveries, m.deadDeliveries)
	for _, d := range all {
		ids = append(ids, d.id)
		a.checkDelivery(m, d)
	}
	if len(slices.Compact(ids)) > 1 {
		a.report(ruleStoredTwice, m, all...)
	}

	a.checkRedeliveries(m, m.deliveries)
	a.checkRedeliveries(m, m.deadDeliveries)
	for _, d := range m.deliveries {
		if d.count > maxReceives {
			a.report(ruleNotRedriven, m, d)
		}
		for _, dead := range m.deadDeliveries {
			a.checkSuccession(m, d, dead)
		}
	}
}

func (a *audit) checkDelivery(m *message, d *delivery) {
	if d.ended < m.sent+m.delay {
		a.report(ruleTooEarly, m, d)
	}
	if d.group != m.group {
		a.report(ruleWrongGroup, m, d)
	}
	if d.firstReceived > d.ended || d.count == 1 && d.firstReceived < d.began.Truncate(time.Millisecond) {
		a.report(ruleFirstReceive, m, d)
	}

	for _, call := range slices.Concat(d.changes, d.deletes) {
		if call.outcome == refused && call.ended < d.earliestExpiry() {
			a.report(ruleHandleRefused, m, d)
		}
	}
}

// checkRedeliveries checks the deliveries of a message from one queue. A second copy with the same ID, as a repeated
// redrive would leave, repeats a receive count or has another first receive time.
func (a *audit) checkRedeliveries(m *message, deliveries []*delivery) {
	byCount := slices.SortedFunc(slices.Values(deliveries), func(d, e *delivery) int {
		return cmp.Compare(d.count, e.count)
	})

	for i, earlier := range byCount {
		for _, later := range byCount[i+1:] {
			if later.firstReceived != earlier.firstReceived {
				a.report(ruleFirstReceive, m, earlier, later)
			}

			switch {
			case later.count == earlier.count, later.ended < earlier.began:
				a.report(ruleCountStalls, m, earlier, later)
			case a.fifo && later.began > earlier.deleteConfirmed():
				// In a FIFO queue, a delete succeeds only if the message is gone.
				a.report(ruleAfterDelete, m, earlier, later)
			default:
				a.checkSuccession(m, earlier, later)
			}
		}
	}
}

// checkSuccession checks two deliveries of a message whose order is known.
func (a *audit) checkSuccession(m *message, earlier, later *delivery) {
	switch {
	case earlier.certainlyDeleted():
		a.report(ruleAfterDelete, m, earlier, later)
	case later.ended < earlier.earliestExpiry():
		a.report(ruleWhileInvisible, m, earlier, later)
	}
}

// stay is the time that a message spent in one queue.
type stay struct {
	message    *message
	deliveries []*delivery
	// earliestEnd is the time before which it cannot have left that queue.
	earliestEnd time.Duration
}

func stayOf(m *message, deliveries []*delivery, redriven bool) stay {
	stay := stay{message: m, deliveries: deliveries}
	last := lastDelivery(deliveries)
	switch {
	case last == nil: // all its responses were lost, or the message was
	case redriven:
		stay.earliestEnd = last.earliestExpiry()
	default:
		stay.earliestEnd = last.earliestDelete()
	}
	return stay
}

// checkGroup checks a FIFO group in its queue and in the dead-letter queue.
func (a *audit) checkGroup(messages []*message) {
	var stays, deadStays []stay
	for _, m := range messages {
		stays = append(stays, stayOf(m, m.deliveries, len(m.deadDeliveries) > 0))
		deadStays = append(deadStays, stayOf(m, m.deadDeliveries, false))
	}

	for _, inQueue := range [][]stay{stays, deadStays} {
		for i, stay := range inQueue {
			for _, d := range stay.deliveries {
				a.checkPredecessors(stay.message, d, inQueue[:i])
			}
		}
	}
}

// checkPredecessors requires that each earlier message of the group precedes d in its response or has left the queue.
// It may be received again while d is held.
func (a *audit) checkPredecessors(m *message, d *delivery, predecessors []stay) {
	for _, predecessor := range predecessors {
		inOrder := predecessor.earliestEnd <= d.ended
		for _, other := range predecessor.deliveries {
			if other.response == d.response {
				inOrder = other.position < d.position
			}
		}

		if !inOrder {
			a.report(ruleOutOfOrder, m, append([]*delivery{d}, predecessor.deliveries...)...)
		}
	}
}
