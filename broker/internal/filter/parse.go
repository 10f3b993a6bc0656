package filter

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/theory/jsonpath"
	"github.com/theory/jsonpath/spec"
)

const blanks = " \t\r\n"

var (
	stringToken = regexp.MustCompile(`^(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")`)
	numberToken = regexp.MustCompile(`^-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?`)
	nameToken   = regexp.MustCompile(`^(?:\w|[^\x00-\x7f])+`)
	// rangeToken is an index or a slice.
	rangeToken = regexp.MustCompile(`^[-\d:][-\d: \t\r\n]*`)

	// comparisons has each operator before those that are its prefix.
	comparisons = []spec.CompOp{
		spec.EqualTo, spec.NotEqualTo, spec.LessThanEqualTo, spec.GreaterThanEqualTo, spec.LessThan, spec.GreaterThan,
	}
)

// parser builds the tree of an expression that has passed checkGrammar. After the first error it is at the end of the
// text, so that all its loops end.
type parser struct {
	text   string
	offset int
	err    *Error

	// nested is set inside a filter selector, where @ is not the message.
	nested bool
	// descending is set after a descendant segment of the current query or of one around it.
	descending bool
	// instructions is the size of the regular expressions so far.
	instructions int
	// queries has the queries of the message by their text, so that an evaluation recognizes a repeated one.
	queries map[string]*query
}

func parse(expression string) (*condition, error) {
	if err := checkGrammar(expression); err != nil {
		return nil, err
	}

	p := &parser{text: expression, queries: map[string]*query{}}
	root := p.or()
	if p.skipBlanks() < len(p.text) {
		p.unexpected()
	}
	if p.err != nil {
		return nil, p.err
	}
	return root, nil
}

func (p *parser) or() *condition {
	c := &condition{operator: opOr, terms: []*condition{p.and()}}
	for p.take("||") {
		c.terms = append(c.terms, p.and())
	}
	return c
}

func (p *parser) and() *condition {
	c := &condition{operator: opAnd, terms: []*condition{p.term()}}
	for p.take("&&") {
		c.terms = append(c.terms, p.term())
	}
	return c
}

func (p *parser) term() *condition {
	negated := p.take("!")

	var c *condition
	switch {
	case p.take("("):
		c = p.or()
		p.expect(")")
	case p.take("match("):
		c = p.regexpCall(true)
	case p.take("search("):
		c = p.regexpCall(false)
	default:
		c = p.comparisonOrTest()
	}

	c.negated = negated
	return c
}

func (p *parser) comparisonOrTest() *condition {
	start := p.skipBlanks()
	left := p.operand()

	for _, comparison := range comparisons {
		if !p.take(comparison.String()) {
			continue
		}

		right := p.operand()
		p.refuse(start, checkTypes(left, right))
		p.refuse(start, checkTypes(right, left))
		return &condition{operator: opCompare, left: left, comparison: comparison, right: right}
	}

	if !strings.HasPrefix(p.text[start:], "@") {
		p.refuse(start, "expected a query or a comparison")
	}
	return &condition{operator: opExists, left: left}
}

// regexpCall reads the arguments of match() or search().
func (p *parser) regexpCall(anchored bool) *condition {
	c := &condition{operator: opRegexp, left: p.operand()}
	p.expect(",")
	start := p.skipBlanks()
	pattern := p.operand()
	p.expect(")")

	if pattern.literal.kind != kindString {
		p.refuse(start, "a regular expression must be a quoted string")
	}
	if p.err != nil {
		return c
	}

	var err error
	c.regexp, c.instructions, err = compileRegexp(string(pattern.literal.text), anchored)
	if err != nil {
		p.refuse(start, fmt.Sprintf("invalid regular expression: %.200q", err.Error()))
	}

	p.instructions += c.instructions
	if p.instructions > maxInstructions {
		p.refuse(start, "the regular expressions are too large; use fewer or smaller counts such as {100}")
	}
	return c
}

func (p *parser) operand() *operand {
	start := p.skipBlanks()
	switch {
	case p.take("@"):
		return &operand{source: fromQuery, query: p.query(start)}
	case p.take("$"):
		p.refuse(start, "$ is not available; "+membersHint)
		return &operand{}
	case p.take("length("):
		return &operand{source: fromLength, argument: p.argument()}
	case p.take("count("):
		return &operand{source: fromCount, query: p.argument().query}
	case p.take("value("):
		return p.argument()
	}
	return &operand{source: fromLiteral, literal: p.literal()}
}

// argument reads the only argument of a function.
func (p *parser) argument() *operand {
	argument := p.operand()
	p.expect(")")
	return argument
}

func (p *parser) literal() value {
	if quoted := p.token(stringToken); quoted != "" {
		return value{kind: kindString, text: p.plainSelector(quoted).name}
	}
	if number := p.token(numberToken); number != "" {
		return valueOf([]byte(number))
	}
	for _, word := range []string{"true", "false", "null"} {
		if p.take(word) {
			return valueOf([]byte(word))
		}
	}

	p.unexpected()
	return value{}
}

// query reads the segments after the @ at start.
func (p *parser) query(start int) *query {
	q := &query{}
	wasDescending := p.descending
	for next, found := p.step(); found; next, found = p.step() {
		q.steps = append(q.steps, next)
	}
	p.descending = wasDescending

	if p.nested || p.err != nil {
		return q
	}

	text := strings.TrimRight(p.text[start:p.offset], blanks)
	if p.queries[text] == nil {
		p.queries[text] = q
	}

	var reason string
	q.kind, reason = checkMember(q.steps)
	p.refuse(start, reason)
	return p.queries[text]
}

func (p *parser) step() (s step, found bool) {
	start := p.skipBlanks()
	s.descendant = p.take("..")
	if s.descendant && p.descending {
		p.refuse(start, "a second .. within a query is too expensive; name the members in between")
	}
	p.descending = p.descending || s.descendant

	switch {
	case p.take("["):
		s.selectors = []selector{p.selector()}
		for p.take(",") {
			s.selectors = append(s.selectors, p.selector())
		}
		p.expect("]")
	case !s.descendant && !p.take("."):
		return s, false
	case p.take("*"):
		s.selectors = []selector{{selection: byWildcard}}
	default:
		s.selectors = []selector{{selection: byName, name: []byte(p.token(nameToken))}}
	}
	return s, true
}

func (p *parser) selector() selector {
	if p.take("*") {
		return selector{selection: byWildcard}
	}
	if quoted := p.token(stringToken); quoted != "" {
		return p.plainSelector(quoted)
	}
	if indexes := p.token(rangeToken); indexes != "" {
		return p.plainSelector(indexes)
	}

	p.expect("?")
	wasNested := p.nested
	p.nested = true
	nested := p.or()
	p.nested = wasNested
	return selector{selection: byCondition, condition: nested}
}

// plainSelector lets the library read a quoted string, an index or a slice.
func (p *parser) plainSelector(token string) selector {
	path, err := jsonpath.Parse("$[" + token + "]")
	if err == nil {
		switch s := path.Query().Segments()[0].Selectors()[0].(type) {
		case spec.Name:
			return selector{selection: byName, name: []byte(s)}
		case spec.Index:
			return selector{selection: byIndex, index: int(s)}
		case spec.SliceSelector:
			return selector{selection: bySlice, slice: s}
		}
	}

	p.refuse(p.offset-len(token), "invalid string, index or slice")
	return selector{}
}

// skipBlanks returns the new offset.
func (p *parser) skipBlanks() int {
	p.offset = len(p.text) - len(strings.TrimLeft(p.text[p.offset:], blanks))
	return p.offset
}

// take consumes the word if it comes next.
func (p *parser) take(word string) bool {
	found := strings.HasPrefix(p.text[p.skipBlanks():], word)
	if found {
		p.offset += len(word)
	}
	return found
}

// token consumes and returns what the pattern matches next, which may be nothing.
func (p *parser) token(pattern *regexp.Regexp) string {
	token := pattern.FindString(p.text[p.skipBlanks():])
	p.offset += len(token)
	return token
}

func (p *parser) expect(word string) {
	if !p.take(word) {
		p.unexpected()
	}
}

func (p *parser) unexpected() {
	if p.offset == len(p.text) {
		p.refuse(p.offset, "the expression is incomplete")
		return
	}
	p.refuse(p.offset, fmt.Sprintf("unexpected %.1q", p.text[p.offset:]))
}

// refuse records the first error. It does nothing if the reason is empty.
func (p *parser) refuse(offset int, reason string) {
	if reason == "" || p.err != nil {
		return
	}

	p.err = errorAt(p.text, offset, reason)
	p.offset = len(p.text)
}
