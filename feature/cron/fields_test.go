package cron

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDays(t *testing.T) {
	t.Parallel()
	// The first days from Friday, 1 January 2027 on.
	for text, want := range map[string]string{
		"*/2 * 3":       "2027-01-13 2027-01-27 2027-02-03",
		"1-31/2 * 3":    "2027-01-01 2027-01-03 2027-01-05 2027-01-06",
		"13 * */5":      "2027-06-13 2027-08-13",
		"2,* * MON":     "2027-01-01 2027-01-02",
		"? * MON":       "2027-01-04 2027-01-11",
		"* * FRI-SUN":   "2027-01-01 2027-01-02 2027-01-03 2027-01-08",
		"* * fri-7":     "2027-01-01 2027-01-02 2027-01-03 2027-01-08",
		"* * 1-7/2":     "2027-01-01 2027-01-03 2027-01-04 2027-01-06",
		"* * 2-7/2":     "2027-01-02 2027-01-05",
		"* * 7,1-5/4":   "2027-01-01 2027-01-03 2027-01-04 2027-01-08",
		"* * SUN-SUN":   "2027-01-03 2027-01-10",
		"* * 7-7":       "2027-01-03 2027-01-10",
		"* * 7-1":       "2027-01-03 2027-01-04 2027-01-10",
		"* * 1/2":       "2027-01-01 2027-01-04",
		"29 FEB */7":    "2032-02-29 2060-02-29 2088-02-29 2128-02-29",
		"*/31 FEB WED":  "2034-02-01 2040-02-01 2045-02-01",
		"1 jan-mar/2 *": "2027-01-01 2027-03-01 2028-01-01",
	} {
		e, err := parse("0 12 "+text, "Europe/Berlin")
		require.NoError(t, err, text)

		at := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
		for day := range strings.FieldsSeq(want) {
			at = e.next(at)
			require.Equal(t, day, at.Format(time.DateOnly), text)
		}
	}

	for _, weekdays := range []string{"8", "1-8", "SAT-MON", "1-7/0", "1-", "SUNDAY", "x-0", "7-x", "1-2-3", ","} {
		_, err := parse("0 12 * * "+weekdays, "UTC")
		require.Error(t, err, weekdays)
	}
	_, err := parse("0 12 30 2 */2", "UTC")
	require.ErrorContains(t, err, "matches no date")
}

// oracleField is the text of a field, and the numbers that it was generated from.
type oracleField struct {
	text string
	has  [60]bool
}

func randomField(random *rand.Rand, low, high int, names string) oracleField {
	spell := func(number int) string {
		if words := strings.Fields(names); len(words) > 0 && random.IntN(2) == 0 {
			return words[number-low]
		}
		return strconv.Itoa(number)
	}

	var field oracleField
	items := make([]string, 1+random.IntN(2)*random.IntN(3))
	for i := range items {
		first := low + random.IntN(high-low)
		last := first + 1 + random.IntN(high-first)
		kind, step := random.IntN(3), 1
		switch kind {
		case 0:
			first = low + random.IntN(high-low+1)
			last, items[i] = first, spell(first)
		case 1:
			first, last, items[i] = low, high, "*"
		default:
			items[i] = spell(first) + "-" + spell(last)
			if first == 0 && last == 7 { // SUN-SUN is one day
				items[i] = "0-7"
			}
		}

		if kind != 0 && random.IntN(2) == 0 {
			step = 1 + random.IntN(high+1)
			items[i] += fmt.Sprint("/", step)
		}
		for number := first; number <= last; number += step {
			field.has[number] = true
		}
	}
	field.text = strings.Join(items, ",")
	return field
}

// oracle tests every day and minute by the rules of crontab(5).
type oracle struct{ minute, hour, day, month, weekday oracleField }

func (o *oracle) matchesDay(t time.Time) bool {
	day := o.day.has[t.Day()]
	weekday := o.weekday.has[t.Weekday()] || t.Weekday() == time.Sunday && o.weekday.has[7]
	if o.day.text[0] == '*' || o.weekday.text[0] == '*' {
		return o.month.has[t.Month()] && day && weekday
	}
	return o.month.has[t.Month()] && (day || weekday)
}

func (o *oracle) next(after time.Time) time.Time {
	end := after.AddDate(50, 0, 0)
	for t := after.Truncate(time.Minute).Add(time.Minute); t.Before(end); {
		switch {
		case !o.matchesDay(t):
			t = t.Truncate(24 * time.Hour).Add(24 * time.Hour)
		case o.hour.has[t.Hour()] && o.minute.has[t.Minute()]:
			return t
		default:
			t = t.Add(time.Minute)
		}
	}
	return time.Time{}
}

func compareWithOracle(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	o := oracle{
		minute:  randomField(random, 0, 59, ""),
		hour:    randomField(random, 0, 23, ""),
		day:     randomField(random, 1, 31, ""),
		month:   randomField(random, 1, 12, "jan feb mar apr may jun jul aug sep oct nov dec"),
		weekday: randomField(random, 0, 7, "SUN MON TUE WED THU FRI SAT SUN"),
	}
	text := strings.Join([]string{o.minute.text, o.hour.text, o.day.text, o.month.text, o.weekday.text}, " ")
	e, err := parse(text, "UTC")

	for range 4 {
		at := time.Unix(random.Int64N(1<<32), 0).UTC()
		want := o.next(at)
		if want.IsZero() {
			require.ErrorContains(t, err, "matches no date", text)
			return
		}

		require.NoError(t, err, text)
		require.Equal(t, want, e.next(at), "%s after %v", text, at)
		require.Equal(t, o.next(want), e.next(want), "%s after %v", text, want)
	}
}

func TestExpressionsMatchTheOracle(t *testing.T) {
	t.Parallel()
	for seed := range uint64(500) {
		compareWithOracle(t, seed)
	}
}

func FuzzOracle(f *testing.F) {
	f.Add(uint64(500))
	f.Fuzz(compareWithOracle)
}

func TestAStoredTimeThatIsNoTickDoesNotFire(t *testing.T) {
	t.Parallel()
	friday := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	oddWednesday := friday.AddDate(0, 0, 12)
	schedule := &Schedule{Name: "s", Cron: "0 0 */2 * 3", CatchUp: "all", NextAt: &friday}

	require.Empty(t, new(Service).advance(schedule, friday, maxCatchUp))
	require.Equal(t, oddWednesday, *schedule.NextAt)
	require.Nil(t, schedule.LastAt)

	schedule.NextAt, schedule.CatchUp = &friday, "none"
	timers := new(Service).advance(schedule, oddWednesday, maxCatchUp)
	require.Len(t, timers, 1, "the real tick is on time")
	require.Equal(t, oddWednesday, timers[0].DeliverAt)
}
