package filter

import (
	"bytes"
	"cmp"
	"strconv"

	"github.com/theory/jsonpath/spec"
)

// compare follows section 2.3.5.2.2 of RFC 9535.
func (e *evaluation) compare(left value, comparison spec.CompOp, right value) bool {
	switch comparison {
	case spec.EqualTo:
		return e.equal(left, right)
	case spec.NotEqualTo:
		return !e.equal(left, right)
	case spec.LessThan:
		return e.less(left, right)
	case spec.GreaterThan:
		return e.less(right, left)
	case spec.LessThanEqualTo:
		return e.less(left, right) || e.equal(left, right)
	default:
		return e.less(right, left) || e.equal(left, right)
	}
}

func (e *evaluation) less(a, b value) bool {
	ordered := a.kind == b.kind && (a.kind == kindNumber || a.kind == kindString)
	return ordered && e.order(a, b) < 0
}

// order compares two numbers or two strings. The order of UTF-8 bytes is that of the characters.
func (e *evaluation) order(a, b value) int {
	if a.kind == kindString {
		e.spend(min(len(a.text), len(b.text)))
		return bytes.Compare(e.content(a), e.content(b))
	}

	e.spend(nodeCost + len(a.text) + len(b.text))
	return decimalOf(a.text).compare(decimalOf(b.text))
}

func (e *evaluation) equal(a, b value) bool {
	switch {
	case a.isObject() && b.isObject():
		return e.contains(a, b) && e.size(a) == e.size(b)
	case a.kind != b.kind:
		return false
	case a.kind == kindArray:
		return e.equalElements(a, b)
	case a.kind == kindNumber || a.kind == kindString:
		return e.order(a, b) == 0
	}
	return bytes.Equal(a.text, b.text)
}

// contains reports whether the object has all members of the other.
func (e *evaluation) contains(object, other value) bool {
	for c := (children{parent: other}); e.next(&c); {
		if !e.equal(c.value, e.member(object, e.content(c.name))) {
			return false
		}
	}
	return true
}

func (e *evaluation) equalElements(a, b value) bool {
	left, right := children{parent: a}, children{parent: b}
	for e.next(&left) {
		if !e.next(&right) || !e.equal(left.value, right.value) {
			return false
		}
	}
	return !e.next(&right)
}

// decimal is a JSON number without rounding: sign × 0.digits × 10^exponent.
type decimal struct {
	sign     int
	exponent int64
	// digits begin and end with a digit other than 0. They may include the decimal point, which means nothing.
	digits []byte
}

func decimalOf(text []byte) decimal {
	d := decimal{sign: 1}
	if text[0] == '-' {
		d.sign, text = -1, text[1:]
	}
	if i := bytes.IndexAny(text, "eE"); i >= 0 {
		d.exponent, _ = strconv.ParseInt(string(text[i+1:]), 10, 48) // beyond that range it saturates
		text = text[:i]
	}

	significant := bytes.TrimLeft(text, "0.")
	if len(significant) == 0 {
		return decimal{}
	}

	whole, _, _ := bytes.Cut(text, []byte("."))
	zeros := len(text) - len(significant)
	if zeros > len(whole) {
		zeros-- // the point was trimmed too
	}

	d.exponent += int64(len(whole) - zeros)
	d.digits = bytes.TrimRight(significant, "0.")
	return d
}

func (d decimal) compare(other decimal) int {
	if d.sign != other.sign {
		return cmp.Compare(d.sign, other.sign)
	}
	if d.exponent != other.exponent {
		return d.sign * cmp.Compare(d.exponent, other.exponent)
	}

	a, b := d.digits, other.digits
	for len(a) > 0 && len(b) > 0 {
		switch {
		case a[0] == '.':
			a = a[1:]
		case b[0] == '.':
			b = b[1:]
		case a[0] != b[0]:
			return d.sign * cmp.Compare(a[0], b[0])
		default:
			a, b = a[1:], b[1:]
		}
	}
	return d.sign * cmp.Compare(len(a), len(b))
}
