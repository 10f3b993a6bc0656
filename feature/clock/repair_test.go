package clock

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/feature/clock/store"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
)

// In these statements, t.at is the time before a step back by 8 hours. Each stores a wait of one minute.
const (
	timerRow = `insert into waggle.timer (tenant, queue, timer_key, transaction_id, message_id, producer_sub, content,
		size, zstd, sealed, encrypted, updated_at, deliver_at, due_at, stamp, last_error)
		select gen_random_uuid(), 'q', '%s', '', gen_random_uuid(), '', '', 0, false, false, false, at, %s from t`
	kafkaRows = `, g as (insert into waggle.kafka_group (tenant, name, phase, check_at, deadline, not_before)
		select gen_random_uuid(), 'g', 'PreparingRebalance', ends, ends, at from t returning tenant)
		insert into waggle.kafka_member (tenant, group_name, id, instance_id, client_id, host, session_timeout,
		rebalance_timeout, size, pending, joined, synced, seen_at)
		select tenant, 'g', 'm', '', '', '', '1 minute', '1 minute', 0, false, false, false, at from g, t`
)

var repairCases = []struct {
	name, insert string
	// ended is a condition that holds once the wait is over.
	ended string
	// atOnce says that the repair restarts the wait instead of ending it.
	atOnce bool
}{
	{
		name: "cursors",
		insert: `insert into waggle.cursor (partition_id, group_id, committed, lease, lease_expires_at, stamp)
			select 1, 1, 0, gen_random_uuid(), ends, at from t`,
		ended: "lease_expires_at <= now() and generation = 1 from waggle.cursor, waggle.consumer_group",
	},
	{
		name: "open_messages",
		insert: `insert into waggle.open_message (group_id, id, partition_id, first_offset, members, leased, rejected,
			attempts, failures, expiries, hashes, last_error, due_at, stamp)
			select 1, 1, 1, 0, 1, true, false, 1, 0, 0, '', '', ends, at from t`,
		ended: "due_at <= now() and generation = 2 from waggle.open_message, waggle.consumer_group",
	},
	{
		name: "replays",
		insert: `insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash, attempts, due_at, stamp)
			select 1, 1, 'g', 0, gen_random_uuid(), '', '', false, now(), '', 0, 0, 1, ends, at from t`,
		ended: "due_at <= now() from waggle.replay",
	},
	{
		name: "woken_jobs", atOnce: true,
		insert: `insert into waggle.replay (queue_id, partition_id, group_name, record_offset, message_id,
			transaction_id, payload, sealed, pushed_at, error, retry_count, key_hash, attempts, due_at, job)
			select 1, 1, 'g', 1, gen_random_uuid(), '', '', false, now(), '', 0, 0, 1, at, gen_random_uuid() from t`,
		ended: "due_at <= now() from waggle.replay where job is not null",
	},
	{
		name: "waits",
		insert: `, g as (insert into waggle.consumer_group (id, queue_id, name)
			overriding system value values (-1, 2, 'tasks'))
			insert into waggle.job_step (queue_id, job, name, ordinal, kind, state, sealed, body, started_at, deadline)
			select 2, gen_random_uuid(), 'nap', 1, 'sleep', 'waiting', false, '', at, ends from t`,
		ended: "deadline <= now() from waggle.job_step",
	},
	{
		name: "timers", insert: fmt.Sprintf(timerRow, "after", "ends, ends, at, null"),
		ended: "due_at <= now() from waggle.timer where timer_key = 'after'",
	},
	{
		name: "ticks", atOnce: true,
		insert: strings.Replace(fmt.Sprintf(timerRow, "schedule:s:1", "at, at, at, null, null"),
			"updated_at,", "updated_at, created_at,", 1),
		ended: "due_at <= now() from waggle.timer where timer_key = 'schedule:s:1'",
	},
	{
		name: "timer_retries", insert: fmt.Sprintf(timerRow, "failed", "now() - interval '1 day', ends, null, 'error'"),
		ended: "due_at <= now() from waggle.timer where timer_key = 'failed'",
	},
	{
		name: "kv", insert: "insert into waggle.kv select gen_random_uuid(), 'n', 'k', '', 1, ends, at from t",
		ended: "expires_at <= now() from waggle.kv",
	},
	{
		name: "archives",
		insert: `insert into waggle.archive (partition_id, group_name, held_until, stamp)
			select 1, 'held', ends, at from t union all select 1, 'free', '-infinity', at from t`,
		ended: "held_until <= now() from waggle.archive where group_name = 'held'",
	},
	{
		name:   "sqs_digests",
		insert: "insert into waggle.sqs_digest select 1, gen_random_uuid(), gen_random_uuid(), ends from t",
		ended:  "expires_at <= now() from waggle.sqs_digest",
	},
	{
		name: "sqs_purges", atOnce: true,
		insert: `update waggle.queue set version = 1,
			options = options || jsonb_build_object('sqsDedupSince', (extract(epoch from at) * 1e6)::bigint) from t`,
		ended: "to_timestamp((options ->> 'sqsDedupSince')::bigint / 1e6) <= now() and version > 1 from waggle.queue",
	},
	{
		name: "rates", insert: "update waggle.consumer_group set rate_at = at from t", atOnce: true,
		ended: "rate_at <= now() from waggle.consumer_group",
	},
	{
		name: "outbox_delays", atOnce: true,
		insert: `insert into waggle.outbox (topic, payload, headers, scheduled_at)
			select 'q', '{}', h::jsonb, at + interval '1 minute'
			from t, unnest(array['{"waggle-delay-ms":"60000"}', '{}']) h`,
		ended: `count(*) filter (where scheduled_at - now() between '30 seconds' and '1 minute' and headers <> '{}') = 1
			and max(scheduled_at) > now() + interval '2 minutes' from waggle.outbox`,
	},
	{
		name: "task_rates", atOnce: true,
		insert: "insert into waggle.task_rate select -1, 0, 1, at, at + interval '1 hour', '' from t",
		ended:  "taken_at <= now() and full_at = taken_at + interval '1 hour' from waggle.task_rate",
	},
	{
		name: "limit_rates", atOnce: true,
		insert: "insert into waggle.limit_log select 1, 1, at, at + interval '1 hour', '', '' from t",
		ended:  "taken_at <= now() and full_at = taken_at + interval '1 hour' from waggle.limit_log",
	},
	{
		name: "limit_holds", atOnce: true,
		insert: "insert into waggle.limit_override select 1, 0, 1, 0, at, ends, 0, 'api', '' from t",
		ended:  "held_at <= now() and held_until = held_at + interval '1 minute' from waggle.limit_override",
	},
	{
		name: "kafka_groups", insert: kafkaRows, atOnce: true,
		ended: `greatest(check_at, seen_at) <= now() and not_before < now() + interval '1 second'
			and deadline - now() between '0' and '1 minute' from waggle.kafka_group, waggle.kafka_member`,
	},
	{
		name: "kafka_transactions", atOnce: true,
		insert: `insert into waggle.kafka_transaction
			select gen_random_uuid(), gen_random_uuid(), 'a', 1, 0, -1, -1, 'Ongoing', '1 minute', at, 0, '{}' from t`,
		ended: "changed_at <= now() from waggle.kafka_transaction",
	},
	{
		name: "progress", insert: "update waggle.statistics_pass set appended = at from t", atOnce: true,
		ended: "appended <= now() from waggle.statistics_pass",
	},
	{
		name: "job_history",
		insert: `, g as (update waggle.consumer_group set history_seconds = 60 returning id)
			insert into waggle.message_history select id, 1, 0, 1, 1, at, at, at, 1, false, '', '', '', '' from g, t`,
		ended: "recorded_at <= now() - interval '1 minute' from waggle.message_history",
	},
	{
		name: "workers", atOnce: true,
		insert: "insert into waggle.group_worker select 1, 1, at, at, ends, 'g', '', '', '', '' from t",
		ended:  "greatest(since, seen_at, expires_at) <= now() from waggle.group_worker",
	},
	{
		name: "cancellations", atOnce: true,
		insert: "insert into waggle.cancelled_timer select gen_random_uuid(), 'q', 'k', at, ends from t",
		ended:  "cancelled_at <= now() and expires_at > now() from waggle.cancelled_timer",
	},
	{
		name: "replay_lag", insert: "update waggle.replay set replayed_at = at from t", atOnce: true,
		ended: "replayed_at <= now() from waggle.replay",
	},
	{
		name: "signals", atOnce: true,
		insert: `insert into waggle.signal (tenant, app, name, stored_at, pending, sealed, request, size, body)
			select gen_random_uuid(), 'shop', 'paid', at, false, false, '', 0, '' from t`,
		ended: "stored_at <= now() from waggle.signal",
	},
	{
		name: "objects", atOnce: true,
		insert: "insert into waggle.object (queue_id, size, name, created_at) select 1, 1, 'o', at from t",
		ended:  "created_at <= now() from waggle.object",
	},
}

func TestRepairsEndAWaitOnlyAfterItsDuration(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	const before = `with t as (select now() + interval '8 hours' as at, now() + interval '8 hours 1 minute' as ends) `
	holds := func(condition string) (holds bool) {
		require.NoError(t, conn.QueryRow(t.Context(), "select "+condition).Scan(&holds))
		return holds
	}
	repair := func(name string, ago time.Duration) *time.Time {
		i := slices.IndexFunc(store.Repairs, func(r store.Repair) bool { return r.Name == name })
		next, err := store.Repairs[i].Run(t.Context(), plane.Env.DB, time.Now().Add(-ago))
		require.NoError(t, err, name)
		return next
	}
	testkit.RunSQL(t, conn, `insert into waggle.consumer_group (queue_id, name) values (1, 'g')`)
	testkit.RunSQL(t, conn, `insert into waggle.queue (tenant, name, options)
		values (gen_random_uuid(), 'q', '{"dedupWindowSeconds": 60}')`)
	testkit.RunSQL(t, conn, before+fmt.Sprintf(timerRow, "named", "ends, ends, null, null"))

	require.Len(t, repairCases, len(store.Repairs))
	for _, c := range repairCases {
		testkit.RunSQL(t, conn, before+c.insert)
		require.False(t, holds(c.ended), c.name)

		next := repair(c.name, 0)
		require.Equal(t, c.atOnce, holds(c.ended), c.name)
		if !c.atOnce {
			require.WithinDuration(t, time.Now().Add(time.Minute), *next, 50*time.Second, c.name)
		}

		repair(c.name, 61*time.Second)
		require.True(t, holds(c.ended), c.name)
		require.Nil(t, repair(c.name, 61*time.Second), "%s has nothing left to do", c.name)
	}
	require.True(t, holds("due_at > now() + interval '7 hours' from waggle.timer where timer_key = 'named'"))

	testkit.RunSQL(t, conn, before+fmt.Sprintf(timerRow, "no delay", "at, at, at, null"))
	repair("timers", 0)
	require.True(t, holds("due_at <= now() + interval '1 s' from waggle.timer where timer_key = 'no delay'"))

	testkit.RunSQL(t, conn, before+`, g as (insert into waggle.consumer_group (id, queue_id, name)
		overriding system value values (-2, 1, 'history is off') returning id)
		insert into waggle.message_history select id, 1, 0, 1, 1, at, at, at, 1, false, '', '', '', '' from g, t`)
	repair("job_history", time.Second)
	require.True(t, holds("recorded_at <= now() from waggle.message_history where group_id = -2"))

	const stamp = "update waggle.cursor set stamp = %s, lease_expires_at = ends from t"
	testkit.RunSQL(t, conn, before+fmt.Sprintf(stamp, "now()"))
	testkit.RunSQL(t, conn, before+strings.Replace(repairCases[0].insert, "select 1, 1", "select 2, 1", 1))
	repair("cursors", 100*time.Hour)
	require.True(t, holds("bool_and((lease_expires_at > now()) = (partition_id = 1)) from waggle.cursor"),
		"the lease in partition 1 began after the step")
}

// A wait that another transaction stores during a repair has a stamp just after the repair's start.
func TestRepairsLeaveWaitsThatBeginMeanwhile(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	const meanwhile = `with t as (select now() + interval '1 second' as at, now() + interval '1 hour' as ends) `
	testkit.RunSQL(t, conn, `insert into waggle.consumer_group (queue_id, name) values (1, 'g')`)

	for _, c := range repairCases {
		if c.atOnce {
			continue
		}
		testkit.RunSQL(t, conn, meanwhile+c.insert)
		i := slices.IndexFunc(store.Repairs, func(r store.Repair) bool { return r.Name == c.name })
		next, err := store.Repairs[i].Run(t.Context(), plane.Env.DB, time.Now().Add(-jump))
		require.NoError(t, err, c.name)
		require.Nil(t, next, "%s has found something to repair", c.name)
	}
}

func TestANewLeaderComparesTheClockWithItsReadingAsAFollower(t *testing.T) {
	t.Parallel()
	m := New(featuretest.New(t).Env, nil, nil)
	ctx, stop := context.WithCancel(t.Context())
	followed := make(chan error)
	go func() { followed <- m.Follow(ctx) }()
	require.Eventually(t, func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		return m.last != nil
	}, testkit.Timeout, time.Millisecond)
	stop()
	require.NoError(t, <-followed)

	m.last.Now = m.last.Now.Add(-jump)
	first, err := m.read(t.Context())
	require.NoError(t, err)
	require.InDelta(t, jump, first.Step.Size, float64(time.Minute))
}

func TestAStepThatNoLeaderSawIsFoundOnce(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	m := New(plane.Env, nil, nil)
	read := func() store.Step {
		r, err := m.read(t.Context())
		require.NoError(t, err)
		return r.Step
	}
	require.Zero(t, read())

	require.NoError(t, plane.Env.DB.NoteClock(t.Context(), time.Now().Add(jump)))
	noted := read()
	require.InDelta(t, -jump, noted.Size, float64(time.Minute))
	require.True(t, noted.Corrects)
	require.True(t, read().At.Equal(noted.At))

	testkit.RunSQL(t, conn, `insert into waggle.broker
		values (gen_random_uuid(), 'b', '', '', '', 10, 22, 4, 1, 2, false, now(), now() + interval '1 hour')`)
	seen := read()
	require.InDelta(t, -time.Hour, seen.Size, float64(time.Minute))
	require.True(t, read().At.Equal(seen.At))
}

func TestAGuardedJobWaitsAfterAStepForward(t *testing.T) {
	t.Parallel()
	m := New(featuretest.New(t).Env, nil, nil)
	job := m.Guard(func(context.Context) (int64, bool, error) { return 1, false, nil })
	run := func() int64 {
		rows, _, err := job(t.Context())
		require.NoError(t, err)
		return rows
	}

	require.EqualValues(t, 1, run())
	m.last.Now = m.last.Now.Add(-jump)
	require.Zero(t, run())
	m.last = nil // another leader
	require.Zero(t, run())
}

func TestAnExtensionAfterAStepBackKeepsTheLongerDuration(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn, b := testkit.ConnectTo(t, plane.URL), plane.Env.Broker
	for mode, shift := range map[broker.Delivery]string{
		broker.PerPartition: `update waggle.cursor
			set stamp = stamp + interval '8 hours', lease_expires_at = lease_expires_at + interval '8 hours'`,
		broker.PerMessage: `with reloaded as (update waggle.consumer_group set generation = generation + 1)
			update waggle.open_message set stamp = stamp + interval '8 hours', due_at = due_at + interval '8 hours'`,
	} {
		for _, extension := range []time.Duration{time.Second, 2 * time.Hour} {
			queue := fmt.Sprint("q", mode, extension)
			item := broker.PushItem{Queue: queue, Partition: "p", Payload: []byte("1")}
			b.Push(t.Context(), broker.DefaultTenant, "", []broker.PushItem{item})
			answer, err := b.Pop(t.Context(), broker.PopRequest{
				Tenant: broker.DefaultTenant, Queue: queue, Batch: 1, LeaseSeconds: 3600, Delivery: mode,
			})
			require.NoError(t, err)
			testkit.RunSQL(t, conn, shift)

			seconds := int(extension.Seconds())
			extended, err := b.Extend(t.Context(), broker.DefaultTenant, answer.Lease.String(), seconds)
			require.NoError(t, err)
			require.WithinDuration(t, time.Now().Add(max(extension, time.Hour)), extended.ExpiresAt, time.Minute, queue)
		}
	}
}

// stepBack has the effect of a step back by 8 hours on all stored times.
const stepBack = `do $$ declare t record; begin
	for t in select table_name, string_agg(format('%1$I = %1$I + interval ''8 hours''', column_name), ', ') as changes
		from information_schema.columns join information_schema.tables using (table_schema, table_name)
		where table_schema = 'waggle' and table_type = 'BASE TABLE' and data_type = 'timestamp with time zone'
		group by table_name
	loop execute format('update waggle.%I set %s', t.table_name, t.changes); end loop; end $$`

// The second step may also come during the first repair, which leaves the same rows.
func TestARepairedWaitIsRepairedAgainAfterAnotherStep(t *testing.T) {
	t.Parallel()
	plane := featuretest.New(t)
	conn := testkit.ConnectTo(t, plane.URL)
	const before = `with t as (select now() + interval '8 hours' as at, now() + interval '8 hours 1 minute' as ends) `
	testkit.RunSQL(t, conn, `insert into waggle.consumer_group (queue_id, name) values (1, 'g')`)
	testkit.RunSQL(t, conn, `insert into waggle.queue (tenant, name, options)
		values (gen_random_uuid(), 'q', '{"dedupWindowSeconds": 60}')`)

	for _, c := range repairCases {
		if c.atOnce {
			continue
		}
		i := slices.IndexFunc(store.Repairs, func(r store.Repair) bool { return r.Name == c.name })
		_, table, _ := strings.Cut(c.ended, " from ")
		deadline, _, _ := strings.Cut(c.ended, " <= ")
		endsAfter := func(sinceStep time.Duration) (ended bool) {
			_, err := store.Repairs[i].Run(t.Context(), plane.Env.DB, time.Now().Add(-sinceStep))
			require.NoError(t, err, c.name)
			require.NoError(t, conn.QueryRow(t.Context(), "select "+deadline+" <= now() from "+table).Scan(&ended))
			return ended
		}

		testkit.RunSQL(t, conn, before+c.insert)
		require.True(t, endsAfter(61*time.Second), c.name)
		testkit.RunSQL(t, conn, stepBack)
		assert.True(t, endsAfter(61*time.Second), c.name)
	}
}
