package cron

import (
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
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

func TestAPlannedTimeThatFiresAgainHasANewTransactionID(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	schedule := f.put(uuid.New(), rare("s"))
	planned := schedule.NextAt.Add(-1000 * time.Hour).UTC()
	fire := func() string {
		f.database.Administer(t, `delete from waggle.timer`)
		f.database.Administer(t, `update waggle.schedule set next_at = '`+planned.Format(time.RFC3339)+`'`)
		require.Equal(t, 1, f.tick())
		id, err := pg.ReadValue[string](t.Context(), f.env.DB, `select transaction_id from waggle.timer`)
		require.NoError(t, err)
		return id
	}

	first := fire()
	require.Equal(t, "schedule:s:"+planned.Format(time.RFC3339), first)

	// An earlier release has fired the next tick while the clock was ahead, and the correction resets last_at.
	f.database.Administer(t, `update waggle.schedule
		set fired_until = null, last_at = next_at, next_at = next_at + interval '1000 hours'`)
	require.NoError(t, f.Rewind(t.Context(), true))
	corrected, _, err := f.Get(t.Context(), schedule.Tenant, "s")
	require.NoError(t, err)
	require.Nil(t, corrected.LastAt)

	second, third := fire(), fire()
	require.NotEqual(t, first, second)
	require.NotContains(t, []string{first, second}, third)
	readable, err := time.Parse(time.RFC3339, strings.TrimPrefix(second, "schedule:s:"))
	require.NoError(t, err)
	require.Equal(t, planned, readable.Truncate(time.Second))
}
