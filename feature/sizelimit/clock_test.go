package sizelimit_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit"
)

// pushAhead pushes the first message of partition 0 as if the clock were 8 hours ahead. Later ones inherit its time.
func (f *fixture) pushAhead(payload string) {
	f.push(0, payload)
	testkit.RunSQL(f, f.conn, `update waggle.segment set created_at = created_at + interval '8 hours'
		where partition_id = (select id from waggle.partition where name = '0')`)
}

// pass moves the times of segments and of their sightings into the past.
func (f *fixture) pass(interval string) {
	testkit.RunSQL(f, f.conn, `update waggle.segment set created_at = created_at - $1::text::interval`, interval)
	testkit.RunSQL(f, f.conn, `update waggle.setting set changed_at = changed_at - $1::text::interval,
		value = value || (
			select jsonb_object_agg(k, array(
				select t::timestamptz - $1::text::interval from jsonb_array_elements_text(value -> k) t))
			from unnest('{seen,appended}'::text[]) k)
		where name like 'clock:log:%'`, interval)
}

func (f *fixture) retain() {
	_, err := f.fenced.Retention().Run(f.Context())
	require.NoError(f, err)
	f.step()
}

func TestDropOldestKeepsTheNewestAfterTheClockWasAhead(t *testing.T) {
	for name, c := range map[string]struct {
		stepEvery int
		passed    string
	}{
		"the leader keeps up": {3, "0"}, "the leader is late": {1000, "0"}, "the clock has caught up": {7, "9 hours"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, options{"maxBytes": "1GiB", "whenFull": "dropOldest"})
			f.push(1, "100")
			f.pushAhead("101")
			var pushed []string
			for i := 102; i < 130; i++ {
				pushed = append(pushed, fmt.Sprint(i))
				f.push(i%2, fmt.Sprint(i))
				if i%c.stepEvery == 0 {
					f.step()
				}
			}
			f.step()
			_, _, err := f.fenced.Statistics().Batch(t.Context())
			require.NoError(t, err)
			f.pass(c.passed)

			f.configure(options{"maxBytes": f.size().StoredBytes/3 + 5})
			f.step()
			require.ElementsMatch(t, pushed[18:], f.Consume(t, tenant, "q"))
		})
	}
}

func TestAConsumedQueueGetsRoomAfterTheClockWasAhead(t *testing.T) {
	f := newFixture(t, rejectAt(100))
	f.pushAhead("1")
	f.push(0, "2")
	f.step()
	require.True(t, f.size().Full, "appends with future times count")

	require.Len(t, f.Consume(t, tenant, "q"), 2)
	f.pass("50 minutes")
	f.retain()
	require.True(t, f.size().Full, "retention is not early")

	f.pass("11 minutes")
	f.retain()
	require.False(t, f.size().Full)
	testkit.AwaitSQL(t, f.conn, "not exists (select from waggle.setting where name like 'clock:log:%')")
	testkit.Eventually(t, "the queue accepts", func() bool { return f.push(0, "3").Status == broker.Queued })
}

func TestEachRetentionRuleCountsFromASighting(t *testing.T) {
	for rule, left := range map[string][]string{
		"retentionSeconds": {"2"}, "maxWaitTimeSeconds": {"2"}, "completedRetentionSeconds": {"1", "2"},
	} {
		t.Run(rule, func(t *testing.T) {
			f := newFixture(t, options{"maxBytes": 1e6, "whenFull": "dropOldest", "retentionEnabled": true, rule: 3600})
			f.pushAhead("1")
			f.step()
			f.pass("40 minutes")
			f.push(0, "2")
			f.step()
			f.pass("40 minutes")

			f.retain()
			require.Equal(t, left, f.Consume(t, tenant, "q"))
		})
	}
}

func TestAClockThatWasBehindShortensNoRetention(t *testing.T) {
	f := newFixture(t, options{"maxBytes": "1GiB", "retentionEnabled": true, "retentionSeconds": 3600})
	f.pushAhead("1")
	f.push(0, "2")
	f.step()

	// The append times were right, and the clock is corrected after 2 s. Only the first message is due.
	f.pass("8 hours 2 seconds")
	testkit.RunSQL(t, f.conn, `update waggle.segment set created_at = now() - interval '2 hours' where base_offset = 0`)
	f.retain()
	require.Equal(t, []string{"2"}, f.Consume(t, tenant, "q"))
}

func TestTheWalkForFutureTimesIsPacedByItsLength(t *testing.T) {
	f := newFixture(t, rejectAt(1e9))
	f.pushAhead("1")
	testkit.RunSQL(t, f.conn, `insert into waggle.partition (queue_id, name)
			select id, generate_series(1, 1000) from waggle.queue`)
	sightingsAfterStep := func() (count int) {
		_, err := f.service.Step(t.Context(), f.fenced)
		require.NoError(t, err)
		const query = "select jsonb_array_length(value -> 'ends') from waggle.setting where name like 'clock:log:%'"
		require.NoError(t, f.conn.QueryRow(t.Context(), query).Scan(&count))
		return count
	}

	require.Equal(t, 1, sightingsAfterStep())
	f.push(0, "2")
	require.Equal(t, 1, sightingsAfterStep())
	require.Equal(t, 2, sightingsAfterStep())
}
