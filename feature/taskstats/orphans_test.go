package taskstats

import (
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
	"waggle/internal/testkit/featuretest"
	"waggle/pg"
)

func (f *fixture) orphans() []string {
	f.t.Helper()
	const query = "select name from waggle.task where orphaned order by 1"
	names, err := pg.Read(f.t.Context(), f.env.DB, pgx.RowTo[string], query)
	require.NoError(f.t, err)
	return names
}

func TestATaskIsOrphanedWhileItsOldJobsHaveNoWorker(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	f.push(normal, shared, "leased", "1")
	f.PopTasks(t, normal, "1")
	f.push(normal, "keys", "keyed", "2")
	for _, task := range []string{"left", "lately", "paused", "limited"} {
		f.push(normal, taskinfo.Partition(task), task, "{}")
	}
	f.register("left", "left")
	f.register("lately", "lately")
	f.register("limited", "limited", taskinfo.Limit{Concurrency: 2})
	f.pause("paused")
	f.exec(`update waggle.segment set created_at = now() - interval '25 hours';
		update waggle.task_worker set seen_at = now() - interval '11 minutes';
		update waggle.task_worker set seen_at = now() - interval '9 minutes', stopped = true where worker = 'lately'`)
	f.push(normal, taskinfo.Partition("new"), "new", "{}")
	f.Service = New(featuretest.Open(t, f.URL, nil).Env, f.registry) // it has not cached the times of the segments

	f.must(f.MarkOrphans(t.Context(), fenced))
	require.Equal(t, []string{"keyed", "leased", "left", "limited"}, f.orphans())
	require.Equal(t, 3, f.count("task where concurrency = 2"))
	changed, err := f.MarkOrphans(t.Context(), fenced)
	require.NoError(t, err)
	require.Zero(t, changed)

	renewal := registration("left", "left")
	renewal.Renew = true
	f.must(f.registry.Register(t.Context(), renewal))
	f.pause("limited")
	require.Equal(t, []string{"keyed", "leased"}, f.orphans())

	f.must(f.env.Broker.PurgeQueue(t.Context(), tenant, normal))
	f.exec("delete from waggle.open_message")
	f.must(f.MarkOrphans(t.Context(), fenced))
	require.Empty(t, f.orphans())
}

func TestADeposedLeaderOrphansNothing(t *testing.T) {
	f := newFixture(t)
	deposed, resign := f.Lead(t)
	f.push(normal, taskinfo.Partition("mail"), "mail", "{}")
	f.exec("update waggle.segment set created_at = now() - interval '25 hours'")
	resign()
	f.exec("update waggle.leader set epoch = epoch + 1")

	_, err := f.MarkOrphans(t.Context(), deposed)

	require.Error(t, err)
	require.Empty(t, f.orphans())
}

func TestNoTaskIsOrphanedBesideAnOlderWorker(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	f.push(normal, taskinfo.Partition("slow"), "slow", "{}")
	f.exec(`update waggle.segment set created_at = now() - interval '25 hours';
		insert into waggle.group_worker
		select id, 1, now(), now(), now() + interval '1 hour', 'tasks', 'older', '', 'sdk', '' from waggle.queue`)

	f.must(f.MarkOrphans(t.Context(), fenced))
	require.Empty(t, f.orphans())

	f.exec("delete from waggle.group_worker")
	f.must(f.MarkOrphans(t.Context(), fenced))
	require.Equal(t, []string{"slow"}, f.orphans())
}
