package cron

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
)

const (
	// starBit, in either day field of the library's schedule, makes it require both fields instead of one.
	starBit = 1 << 63
	// libraryYears is how far the library searches. maxGapYears is the longest wait for February 29 to fall on a
	// given weekday.
	libraryYears, maxGapYears = 5, 40

	dayField, weekdayField = 2, 4
	lateSunday             = 7
)

var (
	weekdayNames = []string{"sun", "mon", "tue", "wed", "thu", "fri", "sat"}
	weekdayRange = regexp.MustCompile(`^(\w+)(?:-(\w+))?(?:/(\d+))?$`)
)

// fields matches times at a fixed UTC offset. It corrects the library where that differs from crontab(5).
type fields struct{ spec *cron.SpecSchedule }

// parseFields reads five fields or a descriptor.
func parseFields(words []string) (fields, error) {
	words = slices.Clone(words)
	needsBothDays := true
	if len(words) == weekdayField+1 {
		// Vixie cron and cronie look only at the first character, so */2 counts as a star and 1,* does not.
		needsBothDays = startsWithStar(words[dayField]) || startsWithStar(words[weekdayField])
		words[weekdayField] = expandWeekdays(words[weekdayField])
	}

	parsed, err := cron.ParseStandard(strings.Join(words, " "))
	spec, ok := parsed.(*cron.SpecSchedule)
	if !ok {
		return fields{}, fmt.Errorf(
			"cron must have five fields (minute hour day month weekday) or be a descriptor such as @daily: %w", err,
		)
	}

	spec.Dom &^= starBit
	spec.Dow &^= starBit
	if needsBothDays {
		spec.Dom |= starBit
	}
	return fields{spec}, nil
}

// startsWithStar also accepts the question mark, which the library treats as a star.
func startsWithStar(field string) bool { return field[0] == '*' || field[0] == '?' }

// expandWeekdays rewrites the items of a weekday field for the library, which knows Sunday only as 0.
func expandWeekdays(field string) string {
	items := strings.Split(field, ",")
	for i, item := range items {
		if days := weekdaysOf(item); days != nil {
			items[i] = strings.Join(days, ",")
		}
	}
	return strings.Join(items, ",")
}

// weekdaysOf lists the days of one item as numbers from 0 to 6. It returns nil for a star and for an invalid item,
// which are left to the library.
func weekdaysOf(item string) []string {
	match := weekdayRange.FindStringSubmatch(item)
	if match == nil {
		return nil
	}

	first, step := weekdayNumber(match[1]), 1
	last := first
	if match[3] != "" {
		step, _ = strconv.Atoi(match[3]) // digits that overflow give the largest number
		last = max(first, int(time.Saturday))
	}
	if match[2] != "" {
		last = weekdayNumber(match[2])
	}
	if first < 0 || step == 0 {
		return nil
	}

	// Sunday is the first day of a range that it begins, and the last of one that it ends.
	if first == lateSunday && last < lateSunday {
		first = 0
	}
	if last == 0 && first > 0 {
		last = lateSunday
	}

	var days []string
	for day := first; day <= last; day += min(step, lateSunday+1) {
		days = append(days, strconv.Itoa(day%lateSunday))
	}
	return days
}

// weekdayNumber returns -1 unless the word is a weekday's name or a number from 0 to 7.
func weekdayNumber(word string) int {
	number, err := strconv.Atoi(word)
	if err != nil || number > lateSunday {
		return slices.Index(weekdayNames, strings.ToLower(word))
	}
	return number
}

// next returns the first match after t in t's location, or the zero time if there is none.
func (f fields) next(t time.Time) time.Time {
	if f.spec.Minute == 0 || f.spec.Hour == 0 { // a field of only commas
		return time.Time{}
	}

	for years := 0; years <= maxGapYears; years += libraryYears {
		if match := f.spec.Next(t.AddDate(years, 0, 0)); !match.IsZero() {
			return match
		}
	}
	return time.Time{}
}

func (f fields) matchesEveryHour() bool {
	const allHours = 1<<24 - 1
	return f.spec.Hour&allHours == allHours
}
