package cron

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRewind(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 1, 1, 1, 0, 30, 0, time.UTC)
	const day = 24 * time.Hour
	for _, c := range []struct {
		name, cron string
		back       time.Duration
		corrects   bool
		want       string
	}{
		{"an interval goes on", "@every 10s", 8 * time.Hour, false, "01 01:00:40"},
		{"so does an expression for every hour", "* * * * *", 8 * time.Hour, false, "01 01:01:00"},
		{"the last tick is not repeated", "* * * * *", 40 * time.Second, false, "01 01:02:00"},
		{"times of day are not repeated", "0 3,5 * * *", 8 * time.Hour, false, "02 03:00:00"},
		{"unless they were early", "0 3,5 * * *", 8 * time.Hour, true, "01 03:00:00"},
		{"or days would be left out", "0 3 * * *", 10 * day, false, "01 03:00:00"},
		{"a named time stays", "0 0 20 1 *", 8 * time.Hour, true, "20 00:00:00"},
	} {
		e, err := parse(c.cron, "UTC")
		require.NoError(t, err)
		schedule := &Schedule{Cron: c.cron, Timezone: "UTC", NextAt: new(e.next(now.Add(c.back)))}
		for _, tick := range e.latest(e.next(now), now.Add(c.back), 1) {
			schedule.LastAt = &tick
		}

		rewind(schedule, now, c.corrects)
		require.Equal(t, c.want, schedule.NextAt.Format("02 15:04:05"), c.name)
	}
}
