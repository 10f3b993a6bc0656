package filter

import (
	"regexp"

	"github.com/theory/jsonpath/spec"
)

// operator says what a condition tests.
type operator uint8

const (
	opOr operator = iota
	opAnd
	opExists
	opRegexp
	opCompare
)

// condition is a logical expression.
type condition struct {
	operator operator
	negated  bool
	// terms belong to opOr and opAnd.
	terms []*condition
	// left is the subject of opExists, opRegexp and opCompare. right and comparison belong to opCompare.
	left, right *operand
	comparison  spec.CompOp
	// regexp belongs to opRegexp, and instructions is the size of its program.
	regexp       *regexp.Regexp
	instructions int
}

// source says where an operand's value comes from.
type source uint8

const (
	fromLiteral source = iota
	// fromQuery is the only node of a query, as for value().
	fromQuery
	fromCount
	fromLength
)

// operand is a value in a condition.
type operand struct {
	source source
	// literal belongs to fromLiteral.
	literal value
	// query belongs to fromQuery and fromCount.
	query *query
	// argument belongs to fromLength.
	argument *operand
}

// query selects nodes, starting from @.
type query struct {
	steps []step
	// kind is the type of the result if it is the same for all messages, and otherwise kindNothing.
	kind kind
}

// step is a segment in the terms of RFC 9535.
type step struct {
	descendant bool
	selectors  []selector
}

// selection says which children a selector takes.
type selection uint8

const (
	byName selection = iota
	byIndex
	bySlice
	byWildcard
	byCondition
)

// selector has the field that its selection names.
type selector struct {
	selection selection
	name      []byte
	index     int
	slice     spec.SliceSelector
	condition *condition
}
