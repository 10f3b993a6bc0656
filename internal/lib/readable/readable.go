// Package readable formats and orders values for people.
package readable

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Duration is Go's notation with days, and without the units that are zero: 1h, 2d30m, 1.5s.
func Duration(d time.Duration) string {
	if d.Abs() < time.Minute {
		return d.String()
	}
	if d < 0 {
		return "-" + Duration(d.Abs())
	}

	units := []struct {
		size   time.Duration
		suffix string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}}

	var text []byte
	for _, unit := range units {
		if d >= unit.size {
			text = fmt.Appendf(text, "%d%s", d/unit.size, unit.suffix)
			d %= unit.size
		}
	}
	if d > 0 {
		text = append(text, d.String()...)
	}
	return string(text)
}

// Seconds is Duration, rounded to seconds.
func Seconds(d time.Duration) string { return Duration(d.Round(time.Second)) }

// Compare orders names with their numbers by value, so that p2 precedes p10.
func Compare(a, b string) int {
	restA, restB := a, b
	for restA != "" && restB != "" {
		numberA, afterA := cutNumber(restA)
		numberB, afterB := cutNumber(restB)
		order := cmp.Or(cmp.Compare(len(numberA), len(numberB)), cmp.Compare(numberA, numberB))
		if afterA == restA || afterB == restB {
			order = cmp.Compare(restA[0], restB[0])
			afterA, afterB = restA[1:], restB[1:]
		}

		if order != 0 {
			return order
		}
		restA, restB = afterA, afterB
	}
	return cmp.Or(cmp.Compare(restA, restB), cmp.Compare(a, b))
}

// cutNumber returns the digits at the beginning of a text, without leading zeros, and what follows them.
func cutNumber(text string) (number, after string) {
	after = strings.TrimLeft(text, "0123456789")
	return strings.TrimLeft(text[:len(text)-len(after)], "0"), after
}

// stackFrame matches one frame of a stack trace, with the line break before it.
var stackFrame = regexp.MustCompile(strings.Join([]string{
	`\n\s+at .*`,                  // JavaScript and Java
	`\n\s+File ".*(\n {4}.*)*`,    // Python, perhaps with source lines
	`\ngoroutine \d+ \[.*`,        // the heading of a Go stack
	`\n.*\n\t.+:\d+( \+0x\w+)?\b`, // Go
}, "|"))

// Headline returns an error as one line, without its stack trace. That is its first line or, if this only introduces
// the others, all lines of its message.
func Headline(text string) string {
	text = strings.TrimSpace(text)
	line, _, _ := strings.Cut(text, "\n")
	line = strings.TrimSpace(line)
	if line == "" || !strings.ContainsAny(line[len(line)-1:], ":{[") {
		return line
	}

	message := stackFrame.ReplaceAllString(text, "")
	return strings.Join(strings.Fields(message), " ")
}
