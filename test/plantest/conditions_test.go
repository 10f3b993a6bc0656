package plantest

import (
	"regexp"
	"slices"
	"strings"
)

// conditions says how a plan restricts the columns of one table.
type conditions struct {
	// equal has the columns that are compared with one value or a list of values.
	equal []string
	// ranged has the columns with a lower or an upper bound.
	ranged []string
}

// add reads an expression as EXPLAIN prints it. The table's columns are those with the prefix.
func (c *conditions) add(expression, prefix string) {
	for _, term := range split(unwrap(expression), " AND ") {
		term = unwrap(term)
		if len(split(term, " OR ")) > 1 {
			continue
		}

		if operand, found := strings.CutSuffix(term, " IS NULL"); found {
			c.ranged = append(c.ranged, columnsOf([]string{operand}, prefix)...)
		}
		if operands := split(term, " = "); len(operands) == 2 {
			c.equal = append(c.equal, columnsOf(operands, prefix)...)
		}
		for _, operator := range []string{" < ", " <= ", " > ", " >= "} {
			if operands := split(term, operator); len(operands) == 2 {
				c.ranged = append(c.ranged, columnsOf(operands, prefix)...)
			}
		}
	}
}

// columnsOf returns the operands that have the prefix, without it. Of a row comparison, it returns all columns.
func columnsOf(operands []string, prefix string) []string {
	if len(operands) == 2 && hasOwnColumn(operands[0], prefix) && hasOwnColumn(operands[1], prefix) {
		return nil // no index can compare a row with itself
	}

	var columns []string
	for _, operand := range operands {
		for _, field := range split(unwrap(strings.TrimPrefix(operand, "ROW")), ", ") {
			field = unwrap(strings.TrimSuffix(field, "::text")) // varchar is compared as text
			if column, found := strings.CutPrefix(field, prefix); found {
				columns = append(columns, column)
			}
		}
	}
	return columns
}

var (
	literalOrCast = regexp.MustCompile(`'[^']*'|::[a-z ]+|\b(true|false|hashed|\w+ =>)`)
	// bareName matches a name that is not qualified, a qualifier or a function.
	bareName = regexp.MustCompile(`(^|[ (])[a-z_]\w*($|[ ),])`)
)

// hasOwnColumn reports whether an operand of a scan's own condition uses the scanned table.
func hasOwnColumn(operand, prefix string) bool {
	return prefix == "" && bareName.MatchString(literalOrCast.ReplaceAllString(operand, ""))
}

// reach is how far conditions narrow the search of an index.
type reach struct {
	// equal are the leading columns that have a value. A condition after a gap does not count: before PostgreSQL 18 it
	// only filters, and a skip scan searches once for each value in the gap.
	equal []string
	// next is the column after those, if any, and ranged says that it has a bound.
	next   string
	ranged bool
	// unique says that each search finds at most one row.
	unique bool
}

func (c *conditions) reachIn(i index) reach {
	for n, column := range i.Columns {
		column = unwrap(strings.TrimSpace(column))
		if !slices.Contains(c.equal, column) {
			return reach{equal: i.Columns[:n], next: column, ranged: slices.Contains(c.ranged, column)}
		}
	}
	return reach{equal: i.Columns, unique: i.Unique}
}

// covers reports whether r has a value for each column that other has one for. A partition implies its queue.
func (r reach) covers(other reach) bool {
	for _, column := range other.equal {
		implied := column == "queue_id" && slices.Contains(r.equal, "partition_id")
		if !implied && !slices.Contains(r.equal, column) {
			return false
		}
	}
	return true
}

// hasOneValue reports whether a column has the same lower and upper bound.
func hasOneValue(expression, column string) bool {
	terms := split(unwrap(expression), " AND ")
	return slices.ContainsFunc(terms, func(term string) bool {
		value, isLower := strings.CutPrefix(term, "("+column+" >= ")
		return isLower && slices.Contains(terms, "("+column+" <= "+value)
	})
}

// split cuts an expression at the separators that are outside parentheses and quotes.
func split(expression, separator string) []string {
	var parts []string
	depth, start, quoted := 0, 0, false
	for i := range len(expression) {
		switch {
		case expression[i] == '\'':
			quoted = !quoted
		case quoted:
		case depth == 0 && i >= start && strings.HasPrefix(expression[i:], separator):
			parts = append(parts, expression[start:i])
			start = i + len(separator)
		case expression[i] == '(':
			depth++
		case expression[i] == ')':
			depth--
		}
	}
	return append(parts, expression[start:])
}

// unwrap removes the parentheses around a whole expression.
func unwrap(expression string) string {
	rest, opens := strings.CutPrefix(expression, "(")
	if parts := split(rest, ")"); opens && len(parts) == 2 && parts[1] == "" {
		return strings.TrimSpace(parts[0])
	}
	return expression
}
