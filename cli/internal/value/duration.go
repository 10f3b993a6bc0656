// Package value reads and writes durations and option values, for command lines and configuration files.
package value

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var durationTerm = regexp.MustCompile(`^([0-9.]+) *(\pL+) *`)

// Duration accepts Go's notation plus days, weeks, spaces and spelled-out units.
func Duration(text string) (time.Duration, error) {
	rest := strings.TrimSpace(text)
	if d, err := time.ParseDuration(rest); err == nil {
		return d, nil
	}
	invalid := fmt.Errorf("expected a duration such as 500ms, 30s, 1h30m or 7d, up to 292 years, but got %q", text)
	var total time.Duration
	for {
		term := durationTerm.FindStringSubmatch(rest)
		if term == nil || term[2] == "M" { // M could be minutes or months
			return 0, invalid
		}
		unit, factor := goDurationUnit(strings.ToLower(term[2]))
		d, err := time.ParseDuration(term[1] + unit)
		if err != nil || d > (math.MaxInt64-total)/factor {
			return 0, invalid
		}
		total += d * factor
		if rest = rest[len(term[0]):]; rest == "" {
			return total, nil
		}
	}
}

// goDurationUnit expresses a unit as a multiple of one that time.ParseDuration knows.
func goDurationUnit(name string) (unit string, factor time.Duration) {
	switch name {
	case "sec", "secs", "second", "seconds":
		return "s", 1
	case "min", "mins", "minute", "minutes":
		return "m", 1
	case "hr", "hrs", "hour", "hours":
		return "h", 1
	case "d", "day", "days":
		return "h", 24
	case "w", "week", "weeks":
		return "h", 7 * 24
	}
	return name, 1
}
