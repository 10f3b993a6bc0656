package taskstats

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/feature/taskregistry"
	"waggle/internal/domain/grant"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func counts(status client.TaskStatus) []int64 {
	return []int64{status.Queued, status.Running, status.Retrying}
}

func TestABacklogCountsUnreadAndOpenJobs(t *testing.T) {
	f := newFixture(t)
	f.Configure(t, normal, map[string]any{"retryBackoffMs": 3_600_000, "retryBackoffMaxMs": 3_600_000})
	f.register("w", "render", taskinfo.Limit{Concurrency: 2})
	f.push(normal, shared, "render", "1", "2", "3", "4", "5")
	acks := f.PopTasks(t, normal, "1", "2")
	f.AckTasks(t, broker.AckFailed, "boom", acks[0])
	f.PopTasks(t, normal, "3")
	f.push("shop.low", taskinfo.ValuePartition("render", 7), "render", "6", "7")
	f.exec(`update waggle.segment set created_at = '2020-01-01T00:00:00Z' where count = 5;
		insert into waggle.cancelled_message
		select g.id, p.id, 1 from waggle.partition p join waggle.consumer_group g using (queue_id)
		where p.name <> 'shared'`)

	status := f.status("render")

	require.Equal(t, []int64{3, 2, 1}, counts(status))
	require.False(t, status.QueuedIsMinimum)
	require.Equal(t, 2020, status.OldestQueuedAt.Year())
	require.Equal(t, &client.TaskRule{Concurrency: 2}, status.Limit)
	require.Equal(t, client.TaskAtConcurrency, status.Held)
	require.Len(t, status.Queues, 2)
	require.Equal(t, "low", status.Queues[1].Priority)
	require.Equal(t, client.TaskAtConcurrency, status.Queues[1].Held, "the priorities share the limit")

	f.exec("update waggle.open_message set due_at = now() where due_at is not null")
	require.Equal(t, []int64{6, 0, 0}, counts(f.status("render")))
}

func TestHeldNamesTheReason(t *testing.T) {
	f := newFixture(t)
	f.register("w1", "sync", taskinfo.Limit{Concurrency: 2, By: "c"})
	f.push(normal, shared, "sync", `{"c":1}`, `{"c":2}`)
	f.PopTasks(t, normal, `{"c":1}`, `{"c":2}`)
	f.push(normal, shared, "sync", `{"c":1}`, `{"c":1}`)
	require.Empty(t, f.status("sync").Held)
	f.PopTasks(t, normal, `{"c":1}`)

	f.register("w2", "mail", taskinfo.Limit{Rate: 1})
	f.pause("stopped")
	for _, task := range []string{"mail", "stopped", "unknown"} {
		f.push(normal, taskinfo.Partition(task), task, "{}")
	}

	for task, want := range map[string]client.TaskHold{
		"sync": client.TaskAtConcurrency, "mail": client.TaskAtRate, "stopped": client.TaskPaused,
		"unknown": client.TaskNoWorker,
	} {
		require.Equal(t, want, f.status(task).Held, task)
	}
}

func TestSharedPartitionsAreReadWithinBounds(t *testing.T) {
	f := newFixture(t)
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	f.push(normal, shared, "mail", "1", "2", "3")
	f.push(normal, "other", "mail", "4")
	f.exec(`insert into waggle.cancelled_message
		select g.id, p.id, 1 from waggle.partition p join waggle.consumer_group g using (queue_id)
		where p.name = 'shared'`)
	requireQueued := func(want int64, isMinimum bool) {
		t.Helper()
		status := f.status("mail")
		require.Equal(t, want, status.Queued)
		require.Equal(t, isMinimum, status.QueuedIsMinimum)
	}
	requireQueued(3, false)

	all := f.bounds
	f.bounds.peekBytes = 1
	requireQueued(2, true)
	f.bounds = all
	f.bounds.Partitions = 1
	requireQueued(1, true)
	f.bounds = all

	f.push(normal, "other", "mail", slices.Repeat([]string{"5"}, 2*maxPeeked)...)
	require.True(t, f.status("mail").QueuedIsMinimum)

	keyless := featuretest.Open(t, f.URL, nil).Env
	f.Service = New(keyless, taskregistry.New(keyless))
	f.pause("mail")
	requireQueued(0, true)
}

// newReplayFixture has replayed two jobs of render from its own partition, and three of mail from a shared one.
func newReplayFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.Configure(t, normal, map[string]any{"encryptionEnabled": true})
	fail := func(partition, task string, payloads ...string) {
		f.push(normal, partition, task, payloads...)
		f.AckTasks(t, broker.AckDLQ, "boom", f.PopTasks(t, normal, payloads...)...)
	}
	fail(taskinfo.Partition("render"), "render", "1", "2")
	fail(shared, "mail", "3", "4", "5")
	f.exec("update waggle.dead_letter set pushed_at = '2020-01-01T00:00:00Z'")
	for range 5 {
		id, err := pg.ReadValue[int64](t.Context(), f.env.DB, "select min(id) from waggle.dead_letter")
		require.NoError(t, err)
		request := broker.ReplayRequest{Tenant: tenant, ID: strconv.FormatInt(id, 10), Scope: broker.ScopeGroup}
		f.must(f.env.Broker.Replay(t.Context(), request))
	}
	return f
}

func TestReplaysCountBeforeAndAfterAPop(t *testing.T) {
	f := newReplayFixture(t)
	requireQueued := func(render, mail int64, isMinimum bool) {
		t.Helper()
		require.Equal(t, []int64{render, mail}, []int64{f.status("render").Queued, f.status("mail").Queued})
		require.Equal(t, isMinimum, f.status("render").QueuedIsMinimum)
	}

	requireQueued(2, 3, false)
	for _, task := range []string{"render", "mail"} {
		require.Equal(t, client.TaskNoWorker, f.status(task).Held)
		require.WithinDuration(t, time.Now(), f.status(task).OldestQueuedAt, time.Hour, "it waits since the replay")
	}

	all := f.bounds
	f.bounds.peekBytes = 1
	requireQueued(2, 1, true)
	f.bounds = all

	withKey := f.Service
	keyless := featuretest.Open(t, f.URL, nil).Env
	f.Service = New(keyless, taskregistry.New(keyless))
	requireQueued(2, 0, true)
	f.Service = withKey

	f.PopTasks(t, normal, "1", "2", "3", "4", "5")
	require.Equal(t, []int64{0, 2, 0}, counts(f.status("render")))
	require.Equal(t, []int64{0, 3, 0}, counts(f.status("mail")))
}

func TestReplaysCountWhileTheyWaitToBeOpened(t *testing.T) {
	f := newReplayFixture(t)
	f.exec(`delete from waggle.open_message where members > 1;
		update waggle.replay set due_at = now() where record_offset > 0`)
	require.Equal(t, []int64{2, 3}, []int64{f.status("render").Queued, f.status("mail").Queued})
	require.False(t, f.status("mail").QueuedIsMinimum)

	all := f.bounds
	f.bounds.OpenRows = 3
	require.EqualValues(t, 3, f.status("render").Queued+f.status("mail").Queued)
	require.True(t, f.status("mail").QueuedIsMinimum)
	f.bounds = all

	f.exec("update waggle.replay set group_name = 'other'")
	require.Empty(t, f.list(t.Context(), tenant, client.TaskQuery{}))
}

func TestUncountedOpenMessagesMakeAMinimum(t *testing.T) {
	f := newFixture(t)
	f.register("w", "mail")
	for _, payload := range []string{"1", "2"} {
		f.push(normal, shared, "mail", payload)
		f.PopTasks(t, normal, payload)
	}
	require.False(t, f.status("mail").QueuedIsMinimum)

	f.bounds.OpenRows = 1
	require.Equal(t, []int64{0, 1, 0}, counts(f.status("mail")))
	require.True(t, f.status("mail").QueuedIsMinimum)

	f.bounds.OpenRows = 10
	f.exec("update waggle.open_message set task = null")
	require.True(t, f.status("mail").QueuedIsMinimum)
}

func TestWorkersCountWhileTheyAreConnected(t *testing.T) {
	f := newFixture(t)
	for _, worker := range []string{"live", "silent", "stopped"} {
		f.register(worker, "mail")
	}
	last := registration("stopped", "mail")
	last.Stopped = true
	f.must(f.registry.Register(t.Context(), last))
	f.push(normal, shared, "unknown", "{}")
	f.exec(`update waggle.task_worker set seen_at = now() - interval '61 seconds' where worker = 'silent';
		insert into waggle.group_worker
		select q.id, w.n, now(), now(), now() + interval '1 hour', 'tasks', w.name, '', 'sdk', ''
		from waggle.queue q, unnest(array['live', 'stopped', 'older']) with ordinality w (name, n)`)

	status := f.status("mail")
	require.Equal(t, []int{1, 1}, []int{status.Workers, status.OlderWorkers})
	require.Empty(t, f.status("unknown").Held, "the older worker receives it")
}

func TestAListShowsOnlyGrantedQueuesOfItsTenant(t *testing.T) {
	f := newFixture(t)
	f.push(normal, shared, "mail", "1")
	f.push("shop.low", shared, "render", "2")
	low := featuretest.Granted(t, "inspect:shop.low", "consume:*")
	stranger := uuid.New()

	for _, q := range []client.TaskQuery{{}, {App: "shop"}} {
		require.Len(t, f.list(t.Context(), tenant, q), 2)
		require.Len(t, f.list(low, tenant, q), 1)
	}
	require.Empty(t, f.list(t.Context(), stranger, client.TaskQuery{}))
	_, err := f.List(t.Context(), stranger, client.TaskQuery{App: "shop"})
	require.Equal(t, taskregistry.NoApp("shop"), err)
	_, err = f.Activity(low, tenant, client.TaskActivityQuery{App: "mall", Span: time.Hour})
	require.Equal(t, &grant.MissingError{Grant: "inspect:mall.*"}, err)

	for _, tighten := range []func(){
		func() { f.bounds.queues = 2 },
		func() { f.bounds.queues, f.bounds.Tasks = 9, 1 },
	} {
		tighten()
		list, err := f.List(t.Context(), tenant, client.TaskQuery{})
		require.NoError(t, err)
		require.True(t, list.Truncated)
		require.Len(t, list.Tasks, 1)
	}
}

func TestGaugesSumTheTasksBeyondTheirCap(t *testing.T) {
	f := newFixture(t)
	f.bounds.queues = 2
	f.register("w", "mail")
	f.pause("mail")
	for _, priority := range taskinfo.Priorities {
		f.push(taskinfo.Queue("shop", priority), shared, "mail", "1")
	}
	f.push(normal, shared, "a", "1")
	f.push(normal, shared, "b", "1")

	values, err := f.measure(t.Context(), 1)

	require.NoError(t, err)
	require.Len(t, values, 2)
	mail := values[gaugeLabels{tenant.String(), "shop", "mail"}]
	require.Equal(t, gaugeValues{queued: 3, waited: mail.waited, workers: 1, paused: 1}, mail)
	require.Positive(t, mail.waited)
	require.EqualValues(t, 2, values[otherTasks].queued)
}
