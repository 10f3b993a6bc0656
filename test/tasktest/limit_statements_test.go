package tasktest

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

// The baseline is a database that lacks the migration for shared limits. With -v, the test lists the round trips.
func TestSharedLimitsAddNoRoundTripAndNothingToOtherTasks(t *testing.T) {
	older := pgtest.New(t).URL
	migrate := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + older}, nil,
		"migrate", "finalize", "--target-version", fmt.Sprint(migration.SharedLimits-1))
	require.Zero(t, migrate.ExitCode(t, testkit.Timeout), migrate.Log.String())
	before, after := newTappedBroker(t, older), newTappedBroker(t, pgtest.New(t, pgtest.Finalized()).URL)

	limit, override := client.LimitRef{App: "rate", Name: "sync"}, client.LimitOverride{Concurrency: 1}
	require.Error(t, before.client.SetLimit(t.Context(), limit, override))

	for _, job := range []struct{ app, task string }{{"none", "sync"}, {"concurrency", "mail"}, {"rate", "mail"}} {
		want := before.tripsPerJob(t, job.app, job.task)
		require.NotEmpty(t, want["ack"])
		require.Equal(t, want, after.tripsPerJob(t, job.app, job.task), job)
	}

	for _, app := range []string{"concurrency", "rate"} {
		was, is := before.tripsPerJob(t, app, "sync"), after.tripsPerJob(t, app, "sync")
		for _, request := range []string{"push", "claim", "ack"} {
			t.Logf("%s, %s\n\tbefore: %q\n\tafter:  %q", app, request, was[request], is[request])
			require.LessOrEqual(t, len(is[request]), len(was[request]), "%s, %s", app, request)
		}
	}
}

// tappedBroker has three apps, which differ in the limit of the task "sync". The task "mail" has none.
type tappedBroker struct {
	tap    *wiretap.Tap
	client *client.Client
}

func newTappedBroker(t *testing.T, database string) *tappedBroker {
	b := &tappedBroker{tap: wiretap.New(t, database)}
	b.client = testkit.NewClient(t, testkit.StartCluster(t, b.tap.URL(), 1).URLs()...)

	for app, limit := range map[string]*client.TaskRule{
		"none": nil, "concurrency": {Concurrency: 10}, "rate": {Rate: 10_000, By: "customer"},
	} {
		_, err := b.client.DeclareApp(t.Context(), app)
		require.NoError(t, err)
		tasks := []client.RegisteredTask{{Name: "sync", Limit: limit}, {Name: "mail"}}
		_, err = b.client.RegisterTasks(t.Context(), client.TaskRegistration{App: app, Worker: "test", Tasks: tasks})
		require.NoError(t, err)
	}
	return b
}

// tripsPerJob returns the round trips of each request. Rounding leaves out those of background work.
func (b *tappedBroker) tripsPerJob(t *testing.T, app, name string) map[string][]string {
	const jobs = 60
	b.runJob(t, app, name)

	type trip struct{ request, statements string }
	totals := map[trip]int{}
	for range jobs {
		for request, trips := range b.runJob(t, app, name) {
			for _, statements := range trips {
				totals[trip{request, statements.Shape()}]++
			}
		}
	}

	perJob := map[string][]string{}
	for each, total := range totals {
		if each.statements == "" || each.statements == "fence" { // these depend on the pool and on time
			continue
		}
		trips := slices.Repeat([]string{each.statements}, (total+jobs/4)/jobs)
		if len(trips) > 0 {
			perJob[each.request] = append(perJob[each.request], trips...)
			slices.Sort(perJob[each.request])
		}
	}
	return perJob
}

func (b *tappedBroker) runJob(t *testing.T, app, name string) map[string]wiretap.Trips {
	b.tap.Take()
	item := client.Item{
		Queue: app + ".normal", Partition: taskinfo.Partition(name), Payload: []byte(`{"customer":"a"}`),
		Headers: map[string]string{taskinfo.TaskHeader: name},
	}
	_, err := b.client.Push(t.Context(), []client.Item{item})
	require.NoError(t, err)
	trips := map[string]wiretap.Trips{"push": b.tap.Take()}

	run := testkit.NextJobRun(t, b.client, item.Queue)
	trips["claim"] = b.tap.Take()

	run.End(client.Completed)
	trips["ack"] = b.tap.Take()
	return trips
}
