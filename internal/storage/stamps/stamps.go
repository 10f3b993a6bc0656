// Package stamps selects the form of a statement that writes a deadline.
//
// A deadline that was computed from a duration is stored with a stamp: the server's time at that moment. Package
// feature/clock uses it to end the wait on time after the clock has been set back. Brokers also run on schemas
// without the stamp columns, so statements name them in comments of the form /*stamp ... stamp*/.
package stamps

import "strings"

var uncomment = strings.NewReplacer("/*stamp", "", "stamp*/", "")

// Statement holds both forms of a statement.
type Statement struct{ plain, stamped string }

// Parse takes a statement with marked comments.
func Parse(text string) Statement { return Statement{plain: text, stamped: uncomment.Replace(text)} }

// Text returns the form for a schema with or without migration.Stamps.
func (s Statement) Text(stamped bool) string {
	if stamped {
		return s.stamped
	}
	return s.plain
}
