package sqsledger

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// sample is a correct history of one FIFO group, with a name for each part. Times are in seconds.
//
//	10  one response has a and b, for 10 s
//	12  a is extended by 20 s, and b is deleted out of order
//	32  a is received again, and deleted at 34
//	40  c is received and abandoned
//	50  c is received from the dead-letter queue, and deleted at 52
type sample struct {
	history
	a, b, c               *message
	a1, a2, b1, c1, cDead *delivery
}

func duringSecond(second time.Duration) span {
	return span{second * time.Second, (second + 1) * time.Second}
}

func callAt(second time.Duration, outcome outcome, visibility time.Duration) []call {
	return []call{{duringSecond(second), outcome, visibility * time.Second}}
}

// deliver adds a delivery that lasts 10 seconds.
func deliver(to *[]*delivery, id string, second time.Duration) *delivery {
	d := &delivery{
		span: duringSecond(second), response: int(second), id: id, group: "g",
		visibility: 10 * time.Second, count: len(*to) + 1, firstReceived: second * time.Second,
	}
	*to = append(*to, d)
	d.firstReceived = (*to)[0].firstReceived
	return d
}

func newSample(fifo bool) *sample {
	s := &sample{history: history{fifo: fifo}}
	for _, body := range []string{"a", "b", "c"} {
		s.messages = append(s.messages, &message{body: body, group: "g", ids: []string{body, body}})
	}
	s.a, s.b, s.c = s.messages[0], s.messages[1], s.messages[2]

	s.a1 = deliver(&s.a.deliveries, "a", 10)
	s.a1.changes = callAt(12, succeeded, 20)
	s.b1 = deliver(&s.b.deliveries, "b", 10)
	s.b1.position = 1
	s.b1.deletes = callAt(12, succeeded, 0)

	s.a2 = deliver(&s.a.deliveries, "a", 32)
	s.a2.deletes = callAt(34, succeeded, 0)

	s.c1 = deliver(&s.c.deliveries, "c", 40)
	s.cDead = deliver(&s.c.deadDeliveries, "c", 50)
	s.cDead.deletes = callAt(52, succeeded, 0)
	return s
}

// deleteLate deletes b after its visibility timeout, and then receives and deletes it again.
func (s *sample) deleteLate() {
	s.b1.deletes = callAt(25, succeeded, 0)
	again := deliver(&s.b.deliveries, "b", 32)
	again.position = 1
	again.deletes = callAt(34, succeeded, 0)
}

// doctoredHistories lists changes to the sample, each with the one rule that it breaks, if any.
var doctoredHistories = []struct {
	name   string
	fifo   bool
	breaks rule
	doctor func(s *sample)
}{
	{"unchanged", true, "", func(*sample) {}},
	{"never received", false, ruleLost, func(s *sample) { s.b.deliveries = nil }},
	{"never accepted", false, "", func(s *sample) { s.b.deliveries, s.b.ids = nil, nil }},
	{"gone after an expiry", false, ruleLost, func(s *sample) { s.c.deadDeliveries = nil }},
	{"gone after a refused delete", false, ruleLost, func(s *sample) {
		s.b1.deletes = callAt(25, refused, 0)
	}},
	{"gone after a superseded delete", false, ruleLost, func(s *sample) {
		s.a1.deletes, s.a2.deletes = s.a2.deletes, nil
	}},
	{"a retry got a new ID", true, ruleStoredTwice, func(s *sample) { s.a.ids[1] = "other" }},
	{"redriven under a new ID", true, ruleStoredTwice, func(s *sample) { s.cDead.id = "other" }},
	{"received before the delay", false, ruleTooEarly, func(s *sample) { s.a.delay = 12 * time.Second }},
	{"the delay ended during the receive", false, "", func(s *sample) { s.a.delay = 11 * time.Second }},
	{"an extension was ignored", false, ruleWhileInvisible, func(s *sample) { s.a2.span = duringSecond(25) }},
	{"an extension may have failed", false, "", func(s *sample) {
		s.a2.span = duringSecond(25)
		s.a1.changes[0].outcome = unknown
	}},
	{"a superseded extension had no effect", false, "", func(s *sample) {
		s.a1.changes = callAt(33, succeeded, 20)
	}},
	{"an unanswered release may have applied late", false, "", func(s *sample) {
		s.a2.span = duringSecond(15)
		s.a1.changes = append(callAt(11, unknown, 0), s.a1.changes...)
	}},
	{"the timeout was ignored", false, ruleWhileInvisible, func(s *sample) {
		s.a2.span = duringSecond(15)
		s.a1.changes = nil
	}},
	{"redriven while invisible", false, ruleWhileInvisible, func(s *sample) { s.c1.visibility = time.Minute }},
	{"received after a delete", false, ruleAfterDelete, func(s *sample) {
		s.a1.deletes = callAt(14, succeeded, 0)
	}},
	{"received after an unanswered delete", true, "", func(s *sample) {
		s.a1.deletes = callAt(14, unknown, 0)
	}},
	{"received after a late standard delete", false, "", (*sample).deleteLate},
	{"received after a late FIFO delete", true, ruleAfterDelete, (*sample).deleteLate},
	{"deleted and redriven", false, ruleAfterDelete, func(s *sample) {
		s.c1.deletes = callAt(42, succeeded, 0)
	}},
	{"redriven twice", false, ruleCountStalls, func(s *sample) {
		s.c.deadDeliveries = append(s.c.deadDeliveries, new(*s.cDead))
	}},
	{"the count stayed", false, ruleCountStalls, func(s *sample) {
		s.a1.count = 2
		slices.Reverse(s.a.deliveries)
	}},
	{"the count fell", false, ruleCountStalls, func(s *sample) {
		s.a1.count = 3
		s.a1.deletes = callAt(35, succeeded, 0)
	}},
	{"a response was lost", true, "", func(s *sample) { s.a2.count = 3 }},
	{"not redriven", false, ruleNotRedriven, func(s *sample) { s.a2.count = maxReceives + 1 }},
	{"the first receive time moved", false, ruleFirstReceive, func(s *sample) {
		s.a2.firstReceived = s.a2.began
	}},
	{"the first receive time is early", false, ruleFirstReceive, func(s *sample) { s.b1.firstReceived = 0 }},
	{"the first receive time is late", false, ruleFirstReceive, func(s *sample) {
		s.b1.firstReceived = time.Minute
	}},
	{"a current handle was refused", false, ruleHandleRefused, func(s *sample) {
		s.a1.changes[0].outcome = refused
	}},
	{"in another group", true, ruleWrongGroup, func(s *sample) { s.b1.group = "other" }},
	{"reversed in a response", true, ruleOutOfOrder, func(s *sample) { s.a1.position = 2 }},
	{"reversed in a standard queue", false, "", func(s *sample) { s.a1.position = 2 }},
	{"received before its predecessor", true, ruleOutOfOrder, func(s *sample) {
		s.c.deliveries = nil
		deliver(&s.c.deliveries, "c", 1).visibility = time.Second
	}},
	{"received before its predecessor was redriven", true, ruleOutOfOrder, func(s *sample) {
		s.messages = []*message{s.c, s.a, s.b}
	}},
	{"reversed in the dead-letter queue", true, ruleOutOfOrder, func(s *sample) {
		s.a2.deletes = nil
		s.a2.visibility = time.Second
		deliver(&s.a.deadDeliveries, "a", 60).deletes = callAt(62, succeeded, 0)
	}},
	{"received while its predecessor was held", true, ruleOutOfOrder, func(s *sample) {
		s.b1.deletes = nil
		deliver(&s.b.deliveries, "b", 25).deletes = callAt(27, succeeded, 0)
	}},
	{"redelivered while its successor was held", true, "", func(s *sample) {
		s.b1.visibility = time.Minute
		s.b1.deletes = callAt(36, succeeded, 0)
	}},
}

func TestTheAuditJudgesDoctoredHistories(t *testing.T) {
	t.Parallel()
	for _, test := range doctoredHistories {
		t.Run(test.name, func(t *testing.T) {
			sample := newSample(test.fifo)
			test.doctor(sample)

			violations := sample.audit()
			require.Equal(t, test.breaks != "", len(violations) > 0, "%v", violations)
			for _, violation := range violations {
				require.Equal(t, test.breaks, violation.rule, violation.evidence)
			}
		})
	}
}
