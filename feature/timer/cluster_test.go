package timer_test

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/pg"
	"waggle/pg/pgtest"
)

func scheduleTimers(t testing.TB, c *client.Client, queue string, n int, delay func(i int) time.Duration) (results []client.TimerResult) {
	operations := make([]client.TimerOp, n)
	for i := range operations {
		operations[i] = client.TimerAfter(fmt.Sprint("t", i), delay(i), client.Item{Queue: queue, Partition: fmt.Sprint(i % 8), Payload: []byte(`"secret"`)})
	}
	for batch := range slices.Chunk(operations, 256) {
		got, err := c.Timers(t.Context(), batch...)
		require.NoError(t, err)
		results = append(results, got...)
	}
	return results
}

func noDelay(int) time.Duration { return 0 }

func TestTimersAndTicksSurviveAKilledLeader(t *testing.T) { fireThroughFaults(t, false) }

func TestTimersAndTicksSurviveAKilledAndAFrozenLeader(t *testing.T) {
	longtest.Require(t)
	fireThroughFaults(t, true)
}

func fireThroughFaults(t *testing.T, freeze bool) {
	database := pgtest.New(t, pgtest.Finalized()).URL
	brokers := testkit.StartCluster(t, database, 3)
	c, spacing := testkit.NewClient(t, brokers.URLs()...), 400*time.Microsecond
	if freeze {
		spacing *= 6
	}
	// nextFirer waits for a broker to fire, and removes it from the candidates.
	nextFirer := func() *testkit.Member {
		at := -1
		require.Eventually(t, func() bool {
			at = slices.IndexFunc(
				brokers,
				func(m *testkit.Member) bool { return m.Metric(t, `waggle_timer_events_total{event="fired"}`) > 2 },
			)
			return at >= 0
		}, 2*time.Minute, 20*time.Millisecond)
		defer func() { brokers = slices.Delete(brokers, at, at+1) }()
		return brokers[at]
	}
	everySecond := client.Schedule{Name: "s", Cron: "@every 1s", Queue: "ticks", CatchUp: "all"}
	schedule, err := c.PutSchedule(t.Context(), everySecond)
	require.NoError(t, err)
	due := map[string]time.Time{}
	for _, r := range scheduleTimers(t, c, "q", 10_000, func(i int) time.Duration { return time.Duration(i) * spacing }) {
		due[r.MessageID] = r.DeliverAt
	}
	nextFirer().Kill()
	if frozen := nextFirer(); freeze {
		frozen.Signal(syscall.SIGSTOP)
		defer frozen.Signal(syscall.SIGCONT)
		nextFirer()
		frozen.Signal(syscall.SIGCONT)
	}
	for _, m := range testkit.FiredMessages(t, c, "q") {
		require.NotZero(t, due[m.ID], "message %s fired twice or has another ID", m.ID)
		require.False(t, m.CreatedAt.Before(due[m.ID]), "fired early")
		delete(due, m.ID)
	}
	require.Zero(t, len(due), "timers lost")

	thirdTick := schedule.NextAt.Add(2 * time.Second).Format(time.RFC3339)
	testkit.AwaitSQL(t, testkit.ConnectTo(t, database), "(select last_at from waggle.schedule) >= '"+thirdTick+"'")
	_, err = c.DeleteSchedule(t.Context(), "s")
	require.NoError(t, err)
	var got, want []string
	for i, m := range testkit.FiredMessages(t, c, "ticks") {
		got, want = append(got, m.TransactionID), append(want, "schedule:s:"+schedule.NextAt.Add(time.Duration(i)*time.Second).Format(time.RFC3339))
	}
	require.Greater(t, len(got), 2)
	require.ElementsMatch(t, want, got)
}

func TestACancelThatRacesTheFiringHasOneOutcome(t *testing.T) {
	t.Parallel()
	c := testkit.NewClient(t, testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)[0].URL)
	cancels := make([][]client.TimerResult, 400)
	var racing errgroup.Group
	racing.SetLimit(8)
	for i := range cancels {
		racing.Go(func() (err error) {
			if _, err = c.Timers(t.Context(), client.TimerAfter("", 5*time.Millisecond, client.Item{Queue: "q", TransactionID: fmt.Sprint(i)})); err == nil {
				testkit.Pace(time.Duration(i%15) * time.Millisecond)
				cancels[i], err = c.Timers(t.Context(), client.TimerCancel("q", fmt.Sprint(i)))
			}
			return err
		})
	}
	require.NoError(t, racing.Wait())
	var fired, absent []string
	for _, m := range testkit.FiredMessages(t, c, "q") {
		fired = append(fired, m.TransactionID)
	}
	for _, r := range cancels {
		if !r[0].OK {
			absent = append(absent, r[0].TimerKey)
		}
	}
	t.Logf("%d of %d fired", len(fired), len(cancels))
	require.ElementsMatch(t, absent, fired)
}

func TestFailingTimersAndBusyTenantsHoldUpNoOthers(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized())
	url := testkit.StartCluster(t, database.URL, 1, "WAGGLE_MESH=off", "WAGGLE_MAX_QUEUES=2",
		"WAGGLE_TENANCY_HEADER=true", "WAGGLE_TRUSTED_PROXY=true",
		"WAGGLE_ENCRYPTION_KEY="+strings.Repeat("0123456789abcdef", 4))[0].URL
	s, busy, quiet := testkit.Shell{
		T:   t,
		URL: url,
	}, testkit.NewClient(
		t,
		url,
	), testkit.NewClientOf(
		t,
		client.Config{URLs: []string{url}, Tenant: uuid.NewString()},
	)
	_, err := busy.Push(t.Context(), []client.Item{{Queue: "q"}, {Queue: "locked", Partition: "0"}})
	require.NoError(t, err)
	s.Run(0, "", "timer switch firing off")
	scheduleTimers(t, busy, "over-limit", 1, noDelay)
	scheduleTimers(t, busy, "locked", 1, noDelay)
	scheduleTimers(t, busy, "q", 3000, noDelay)
	scheduleTimers(t, quiet, "q", 1, noDelay)

	conn, err := pg.Connect(t.Context(), database.URL, "test")
	require.NoError(t, err)
	defer conn.Close(t.Context())
	var readable int
	require.NoError(t, conn.QueryRow(t.Context(), `select count(*) from waggle.timer where position('secret' in content) > 0`).Scan(&readable))
	require.Zero(t, readable)
	database.Administer(t, `update waggle.timer set attempts = 4 where queue = 'over-limit'`)
	_, err = conn.Exec(t.Context(), `begin; select from waggle.partition where name = '0' for update`)
	require.NoError(t, err)

	s.Run(0, "", "timer switch firing on")
	first := testkit.FiredMessages(t, quiet, "q")[0]
	require.Equal(t, `"secret"`, string(first.Data))
	later := slices.DeleteFunc(
		testkit.FiredMessages(t, busy, "q"),
		func(m client.Message) bool { return !m.CreatedAt.After(first.CreatedAt) },
	)
	require.Greater(t, len(later), 2000, "the quiet tenant is in the first batch")
	require.NoError(t, conn.Close(t.Context()))
	require.Len(t, testkit.FiredMessages(t, busy, "locked"), 2)

	_, err = busy.Timers(t.Context(), client.TimerAfter("alive", time.Hour, client.Item{Queue: "over-limit"}), client.TimerAfter("alive", time.Hour, client.Item{Queue: "a"}))
	require.NoError(t, err)
	require.Regexp(t, `DEAD\na +1 +0\nover-limit +2 +1\n$`, s.Run(0, "", "timer list"))
	require.Regexp(t, `ERROR\nt0 .* dead +WG0404.*\n$`, s.Run(0, "", "timer list over-limit --dead"))
	page, err := busy.Admin().TimerQueues(t.Context(), "", 1)
	require.NoError(t, err)
	require.Equal(t, client.TimerQueues{Page: client.Page[client.TimerQueue]{Rows: []client.TimerQueue{{Queue: "a", Timers: 1}}, Truncated: true, NextAfter: "a"}, Dead: 1, MaxCount: 10_000}, page)
	require.Regexp(t, `DEAD\nover-limit +2 +1\n$`, s.Run(0, "", "timer list --after a"))
	page, err = quiet.Admin().TimerQueues(t.Context(), "", 0)
	require.NoError(t, err)
	require.Zero(t, page.Dead+int64(len(page.Rows)), "another tenant sees none of them")
	s.Run(0, "", "timer cancel over-limit alive")
	_, err = busy.DeleteQueue(t.Context(), "locked")
	require.NoError(t, err)
	s.Run(0, "", "timer retry over-limit t0")
	require.Len(t, testkit.FiredMessages(t, busy, "over-limit"), 1)
}

func TestTimersFireWithoutTheMesh(t *testing.T) {
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	testkit.StartCluster(t, database, 1, "WAGGLE_MESH=off")
	settings := []string{"WAGGLE_MESH=off", "WAGGLE_NEVER_LEAD=true", "WAGGLE_NAME=follower"}
	c := testkit.NewClient(t, testkit.StartCluster(t, database, 1, settings...)[0].URL)
	scheduleTimers(t, c, "q", 1, noDelay)
	require.Len(t, testkit.FiredMessages(t, c, "q"), 1)
}

func TestTimerAndScheduleCommands(t *testing.T) {
	s := testkit.NewShell(t)
	require.Contains(t, s.Run(0, "[1]\n[2]\n", "push later --delay 7d --source a"), "stored 2")
	require.Contains(t, s.Run(0, "[1]\n[2]\n", "push later --delay 7d --source a"), "duplicates 2")
	require.Contains(t, s.Run(2, "1\n", "push later --delay 91d"), "90 days")
	require.Contains(t, s.Run(2, "1\n", "push later --at 2999-01-01"), "90 days")
	require.Contains(t, s.Run(2, "1\n", "push later --at soon"), "not a time")
	key := strings.Fields(strings.Split(s.Run(0, "", "timer list later"), "\n")[1])[0]
	require.Regexp(t, `pending.*\n\[\d\]`, s.Run(0, "", "timer get later "+key))
	s.Run(0, "", "timer cancel later "+key)
	require.Contains(t, s.Run(1, "", "timer cancel later "+key), "has no timer")

	s.Run(0, "1\n2\n3\n", "push now --at "+time.Now().Format(time.RFC3339))
	s.Run(0, "", "schedule put s --cron @yearly --queue now --payload 4")
	require.Contains(t, s.Run(0, "", "schedule pause s"), "paused")
	s.Run(0, "", "schedule run s")
	s.Run(0, "", "schedule resume s")
	require.Contains(t, s.Run(0, "", "schedule list"), "-01-01T00:00:00Z")
	s.Run(0, "", "schedule delete s")
	var payloads string
	for _, m := range testkit.FiredMessages(t, testkit.NewClient(t, s.URL), "now") {
		payloads += string(m.Data)
	}
	require.Equal(t, "1234", payloads)
}
