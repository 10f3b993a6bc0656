package filter

import (
	"math"
	"unicode/utf8"

	"github.com/theory/jsonpath/spec"

	"waggle/broker/segment"
)

// The budget of one message. A unit is about the work of scanning one byte.
const (
	baseBudget    = 64 << 10
	budgetPerByte = 128
	maxBudget     = 128 << 20

	// nodeCost is charged for each condition, selector and child, in addition to its bytes.
	nodeCost = 16
	// headerCost is charged for passing over a header.
	headerCost = 4
)

// evaluation is the state of one Match. Once it is undecided, its results mean nothing and its loops end.
type evaluation struct {
	metadata segment.Metadata
	payload  []byte
	// root is the payload after its first use.
	root   value
	budget int64

	// lastQuery is the latest query of the message, and lastValue its result. A list of alternatives for one field
	// therefore scans the payload once.
	lastQuery *query
	lastValue value
}

// nodes collects the result of a query, up to the number that the caller needs.
type nodes struct {
	count, limit int
	last         value
}

func newEvaluation(metadata segment.Metadata, payload []byte) evaluation {
	size := int64(len(metadata) + len(payload))
	return evaluation{metadata: metadata, payload: payload, budget: min(baseBudget+budgetPerByte*size, maxBudget)}
}

// spend charges work, and reports whether the evaluation may continue.
func (e *evaluation) spend(units int) bool {
	e.budget -= int64(units)
	return !e.undecided()
}

func (e *evaluation) giveUp() { e.budget = -1 }

func (e *evaluation) undecided() bool { return e.budget < 0 }

// test evaluates a condition with current as @.
func (e *evaluation) test(c *condition, current value) bool {
	if !e.spend(nodeCost) {
		return false
	}

	var holds bool
	switch c.operator {
	case opOr:
		holds = e.anyIs(true, c.terms, current)
	case opAnd:
		holds = !e.anyIs(false, c.terms, current)
	case opExists:
		holds = e.run(c.left.query, current, 1).count > 0
	case opRegexp:
		holds = e.matchesRegexp(c, e.operand(c.left, current))
	case opCompare:
		holds = e.compare(e.operand(c.left, current), c.comparison, e.operand(c.right, current))
	}
	return holds != c.negated
}

// anyIs reports whether one of the terms has the wanted result.
func (e *evaluation) anyIs(wanted bool, terms []*condition, current value) bool {
	for _, term := range terms {
		if e.test(term, current) == wanted {
			return true
		}
	}
	return false
}

func (e *evaluation) matchesRegexp(c *condition, subject value) bool {
	if subject.kind != kindString {
		return false
	}

	// The worst case runs every instruction for every byte.
	text := e.content(subject)
	cost := min(int64(len(text)+1)*int64(c.instructions), math.MaxInt32)
	return e.spend(int(cost)) && c.regexp.Match(text)
}

func (e *evaluation) operand(o *operand, current value) value {
	switch o.source {
	case fromQuery:
		return e.single(o.query, current)
	case fromCount:
		return integer(int64(e.run(o.query, current, math.MaxInt).count))
	case fromLength:
		return e.length(e.operand(o.argument, current))
	}
	return o.literal
}

func (e *evaluation) length(v value) value {
	e.spend(nodeCost)
	switch {
	case v.kind == kindString && e.spend(len(v.text)):
		return integer(int64(utf8.RuneCount(e.content(v))))
	case v.kind == kindArray || v.isObject():
		return integer(int64(e.size(v)))
	}
	return value{}
}

// single returns the node of a query that selects exactly one, and otherwise nothing.
func (e *evaluation) single(q *query, current value) (result value) {
	if q == e.lastQuery {
		return e.lastValue
	}

	if found := e.run(q, current, 2); found.count == 1 {
		result = found.last
	}
	if current.kind == kindMessage {
		e.lastQuery, e.lastValue = q, result
	}
	return result
}

func (e *evaluation) run(q *query, current value, limit int) nodes {
	found := nodes{limit: limit}
	e.walk(q.steps, current, &found)
	return found
}

// walk applies the steps to a value, depth first. No function of RFC 9535 depends on the order of the nodes.
func (e *evaluation) walk(steps []step, v value, found *nodes) {
	if v.kind == kindNothing {
		return
	}
	if len(steps) == 0 {
		found.count++
		found.last = v
		return
	}

	for i := range steps[0].selectors {
		if found.full() || !e.spend(nodeCost) {
			return
		}
		e.apply(&steps[0].selectors[i], steps[1:], v, found)
	}

	if steps[0].descendant {
		for c := (children{parent: v}); !found.full() && e.next(&c); {
			e.walk(steps, c.value, found)
		}
	}
}

// apply walks the remaining steps from each child that the selector takes.
func (e *evaluation) apply(s *selector, rest []step, v value, found *nodes) {
	switch s.selection {
	case byName:
		e.walk(rest, e.member(v, s.name), found)
	case byIndex:
		e.walk(rest, e.element(v, s.index), found)
	case bySlice:
		e.applySlice(s.slice, rest, v, found)
	case byWildcard, byCondition:
		for c := (children{parent: v}); !found.full() && e.next(&c); {
			if s.selection == byWildcard || e.test(s.condition, c.value) {
				e.walk(rest, c.value, found)
			}
		}
	}
}

// element counts a negative index from the end.
func (e *evaluation) element(v value, index int) value {
	if v.kind != kindArray {
		return value{}
	}
	if index < 0 {
		index += e.size(v)
	}

	for c := (children{parent: v}); index >= 0 && e.next(&c); index-- {
		if index == 0 {
			return c.value
		}
	}
	return value{}
}

func (e *evaluation) applySlice(slice spec.SliceSelector, rest []step, v value, found *nodes) {
	stride := slice.Step()
	if v.kind != kindArray || stride == 0 {
		return
	}

	lower, upper := slice.Bounds(e.size(v))
	c := children{parent: v}
	for i := 0; !found.full() && e.next(&c); i++ {
		forward := stride > 0 && lower <= i && i < upper && (i-lower)%stride == 0
		backward := stride < 0 && lower < i && i <= upper && (upper-i)%stride == 0
		if forward || backward {
			e.walk(rest, c.value, found)
		}
	}
}

func (n *nodes) full() bool { return n.count >= n.limit }
