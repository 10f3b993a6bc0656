package taskstats

import (
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/internal/domain/taskinfo"
)

func (f *fixture) unserved() int {
	f.t.Helper()
	count, err := f.Unserved(f.t.Context(), tenant, normal)
	require.NoError(f.t, err)
	return int(count)
}

func TestATaskIsUnknownOnceAWorkerHasLeftItsJobsWaiting(t *testing.T) {
	f := newFixture(t)
	f.register("pod", "ship")
	f.exec("update waggle.task_worker set stopped = true")
	f.push(normal, taskinfo.Partition("ship"), "ship", "1")
	f.push(normal, taskinfo.Partition("refund"), "refund", "1", "2")
	require.Zero(t, f.unserved(), "the task may have been deployed since the worker stopped")

	f.exec("update waggle.task_worker set stopped = false")
	require.Equal(t, 2, f.unserved())

	other, err := f.Unserved(t.Context(), uuid.New(), normal)
	require.NoError(t, err)
	require.Zero(t, other, "another tenant has no such queue")

	f.push(normal, taskinfo.Partition("paused"), "paused", "1")
	f.pause("paused")
	require.Equal(t, 3, f.unserved())

	f.exec(`insert into waggle.group_worker
		select id, 1, now(), now(), now() + interval '1 hour', 'tasks', 'older', '', 'sdk', '' from waggle.queue`)
	require.Zero(t, f.unserved(), "an older worker receives every task")
	f.exec("delete from waggle.group_worker")

	f.exec(`insert into waggle.task (queue_id, name, orphaned) select id, 'refund', true from waggle.queue`)
	require.Zero(t, f.unserved(), "a worker has to dead-letter the jobs of an orphaned task")
}

func TestTheTaskOfStoppedWorkersCallsForThemEveryHour(t *testing.T) {
	f := newFixture(t)
	f.register("always", "ship")
	f.register("scaled", "render")
	f.exec("delete from waggle.task_worker where worker = 'scaled'")
	f.push(normal, taskinfo.Partition("render"), "render", "1")

	for waited, want := range map[string]int{"1 minute": 0, "11 minutes": 1, "61 minutes": 0, "71 minutes": 1} {
		f.exec("update waggle.segment set created_at = now() - interval '" + waited + "'")
		require.Equal(t, want, f.unserved(), waited)
	}

	f.register("scaled", "render")
	f.exec(`update waggle.task_worker set stopped = true where worker = 'scaled';
		update waggle.segment set created_at = now() - interval '30 minutes'`)
	require.Zero(t, f.unserved(), "a recent worker knows the task")
}
