package cron

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTicks(t *testing.T) {
	// Times are UTC. The first is the start, and the others are the ticks that follow.
	for _, test := range []struct{ name, cron, zone, times string }{
		{"skipped time", "30 2 * * *", "Europe/Berlin", "2027-03-27T00:00 2027-03-27T01:30 2027-03-28T01:00 2027-03-29T00:30"},
		{"several skipped times", "0,30 2,3 * * *", "Europe/Berlin", "2027-03-28T00:00 2027-03-28T01:00 2027-03-28T01:30 2027-03-29T00:00"},
		{"repeated time", "30 2 * * *", "Europe/Berlin", "2027-10-31T00:00 2027-10-31T00:30 2027-11-01T01:30"},
		{"start inside the repeat", "30 2 * * *", "Europe/Berlin", "2027-10-31T01:10 2027-11-01T01:30"},
		{"hourly in autumn", "30 * * * *", "America/New_York", "2027-11-07T05:00 2027-11-07T05:30 2027-11-07T06:30 2027-11-07T07:30"},
		{"hourly in spring", "30 * * * *", "America/New_York", "2027-03-14T06:00 2027-03-14T06:30 2027-03-14T07:30"},
		{"skipped midnight", "@daily", "America/Sao_Paulo", "2018-11-03T12:00 2018-11-04T03:00 2018-11-05T02:00"},
		{"half-hour change", "15 2 * * *", "Australia/Lord_Howe", "2027-10-02T00:00 2027-10-02T15:30 2027-10-03T15:15"},
		{"leap day", "0 0 29 2 *", "Europe/Berlin", "2040-03-01T00:00 2044-02-28T23:00"},
		{"Sunday as 7", "0 0 * * 7", "UTC", "2027-01-01T00:00 2027-01-03T00:00 2027-01-10T00:00"},
		{"range to 7", "0 0 * * 6-7", "UTC", "2027-01-01T00:00 2027-01-02T00:00 2027-01-03T00:00 2027-01-09T00:00"},
		{"interval", "@every 90m", "UTC", "2027-01-01T00:10 2027-01-01T01:30 2027-01-01T03:00"},
	} {
		const layout = "2006-01-02T15:04"
		e, err := parse(test.cron, test.zone)
		require.NoError(t, err, test.name)
		times := strings.Fields(test.times)
		at, _ := time.Parse(layout, times[0])
		for _, want := range times[1:] {
			at = e.next(at)
			require.Equal(t, want, at.Format(layout), test.name)
		}
	}
}

func TestADailyScheduleFiresOnceOnEveryLocalDay(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	for _, zone := range []string{"Europe/Dublin", "America/Santiago", "America/Havana", "Australia/Lord_Howe", "Africa/Casablanca", "Asia/Kolkata"} {
		for hour := range 4 {
			e, err := parse(fmt.Sprintf("%d %d * * *", random.IntN(60), hour), zone)
			require.NoError(t, err)
			day := time.Date(2025+random.IntN(20), 1, 1, 12, 0, 0, 0, e.zone)
			for at, n := day, 1; n < 400; n++ {
				at = e.next(at)
				require.Equal(t, day.AddDate(0, 0, n).YearDay(), at.In(e.zone).YearDay(), "%s %v", zone, at)
			}
		}
	}
}

func TestCatchUp(t *testing.T) {
	now := time.Unix(2_000_000_000, 0).UTC()
	for _, test := range []struct {
		policy string
		late   time.Duration
		ticks  int
	}{{"none", 20 * time.Second, 21}, {"none", time.Minute, 0}, {"last", time.Minute, 1}, {"all", time.Minute, 61}, {"all", 90000 * time.Hour, 1000}} {
		schedule := &Schedule{Name: "s", Cron: "@every 1s", CatchUp: test.policy, NextAt: new(now.Add(-test.late))}
		timers := new(Service).advance(schedule, now, maxCatchUp)
		require.Len(t, timers, test.ticks)
		require.Equal(t, now.Add(time.Second), *schedule.NextAt)
		if test.ticks > 0 {
			require.Equal(t, "schedule:s:2033-05-18T03:33:20Z", timers[test.ticks-1].TransactionID)
		}
	}
}

func FuzzExpression(f *testing.F) {
	for _, invalid := range []string{"", "TZ=UTC", "0 0 30 2 *", "* * * * * *", "@every 0s", "@every 1500ms", ", * * * *"} {
		_, err := parse(invalid, "UTC")
		require.Error(f, err, invalid)
		f.Add(invalid, int32(0))
	}
	f.Add("*/7 1-3 * MAR,OCT 7", int32(1_800_000_000))
	f.Fuzz(func(t *testing.T, text string, seconds int32) {
		if e, err := parse(text, "Europe/Berlin"); err == nil {
			at := time.Unix(max(int64(seconds), 0), 0)
			next := e.next(at)
			require.True(t, next.After(at))
			require.Equal(t, next, e.next(next.Add(-time.Second)))
		}
	})
}
