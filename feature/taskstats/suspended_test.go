package taskstats

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/suspendtest"
)

// sleep sends jobs to a shared partition, and suspends them.
func (f *fixture) sleep(queue, task string, payloads ...string) {
	f.t.Helper()
	f.push(queue, shared, task, payloads...)
	suspendtest.Sleep(f.t, f.Plane, time.Hour, f.PopTasks(f.t, queue, payloads...)...)
}

func TestSuspendedJobsAreCountedApartFromTheBacklog(t *testing.T) {
	f := newFixture(t)
	f.sleep(normal, "checkout", "1", "2")
	f.sleep("shop.low", "checkout", "3")
	f.sleep(normal, "remind", "4")

	checkout := f.status("checkout")
	require.Equal(t, client.TaskBacklog{Suspended: 3}, checkout.TaskBacklog)
	require.Equal(t, client.TaskBacklog{Suspended: 2}, checkout.Queues[0].TaskBacklog)
	onlyLow := f.list(featuretest.Granted(t, "inspect:shop.low"), tenant, client.TaskQuery{})
	require.EqualValues(t, 1, onlyLow["checkout"].Suspended)

	stranger := uuid.New()
	f.declare(stranger, "shop")
	require.Empty(t, f.list(t.Context(), stranger, client.TaskQuery{}))

	values, err := f.measure(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, gaugeValues{suspended: 3}, values[gaugeLabels{tenant.String(), "shop", "checkout"}])
	require.Equal(t, gaugeValues{suspended: 1}, values[otherTasks])

	waiting, _, err := f.WithoutWorker(t.Context(), 10)
	require.NoError(t, err)
	require.Empty(t, waiting)
}

func TestTheCountOfSuspendedJobsStopsAtItsBound(t *testing.T) {
	f := newFixture(t)
	f.sleep(normal, "checkout", "1", "2", "3")
	f.bounds.Suspended = 2

	require.Equal(t, client.TaskBacklog{Suspended: 2, SuspendedIsMinimum: true}, f.status("checkout").TaskBacklog)
}

func TestTheSearchesOfTheLeaderCountNoSuspendedJobs(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	f.sleep(normal, "checkout", "1")
	f.bounds.Suspended = -1 // the count would fail

	f.must(f.MarkOrphans(t.Context(), fenced))
	_, _, err := f.WithoutWorker(t.Context(), 10)
	require.NoError(t, err)
}

func TestAJobIsAsOldAsItsWake(t *testing.T) {
	f := newFixture(t)
	fenced, _ := f.Lead(t)
	f.sleep(normal, "checkout", "1")
	f.exec(`update waggle.segment set created_at = now() - interval '14 days';
		update waggle.replay set pushed_at = now() - interval '14 days', replayed_at = now() - interval '14 days'`)
	requireOrphans := func(want ...string) {
		t.Helper()
		f.must(f.MarkOrphans(t.Context(), fenced))
		require.ElementsMatch(t, want, f.orphans())
	}
	requireQueued := func() {
		t.Helper()
		status := f.status("checkout")
		require.WithinDuration(t, time.Now(), status.OldestQueuedAt, time.Minute)
		status.OldestQueuedAt = time.Time{}
		require.Equal(t, client.TaskBacklog{Queued: 1, Held: client.TaskNoWorker}, status.TaskBacklog)
	}
	requireOrphans()

	suspendtest.WakeAll(t, f.Plane)
	f.bounds.peekBytes = 0 // the row names the task
	requireQueued()
	requireOrphans()

	f.pause("checkout")
	f.PopTasks(t, normal)
	require.Equal(t, 1, f.count("open_message where replayed"))
	f.must(f.registry.SetPaused(t.Context(), tenant, "shop", "checkout", false))
	requireQueued()
	requireOrphans()

	f.exec("update waggle.replay set replayed_at = now() - interval '25 hours'")
	requireOrphans("checkout")
}
