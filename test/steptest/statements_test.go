package steptest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/domain/taskinfo"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

// The baseline is a database that lacks the migration for steps. In the other, another app has a suspended job.
func TestGroupsWithoutStepsSendTheSameStatements(t *testing.T) {
	older := pgtest.New(t).URL
	migrate := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + older}, nil,
		"migrate", "finalize", "--target-version", fmt.Sprint(migration.Steps-1))
	require.Zero(t, migrate.ExitCode(t, testkit.Timeout), migrate.Log.String())
	before, after := newTappedBroker(t, older), newTappedBroker(t, pgtest.New(t, pgtest.Finalized()).URL)

	_, err := before.client.Signal(t.Context(), "other", "paid", nil)
	require.ErrorIs(t, err, client.ErrUnsupported)
	other := newWaiter(after.client, "other")
	stop := startWorker(t, other.App)
	other.suspend(t, "paid")
	stop()

	for _, pop := range []client.PopRequest{
		{Queue: "shop.normal", Group: taskinfo.Group, Delivery: client.PerKey},
		{Queue: "mail", Group: "senders", Delivery: client.PerMessage, Mode: "all"},
		{Queue: "events", Group: "readers", Delivery: client.PerPartition, Mode: "all"},
	} {
		want := before.tripsPerJob(t, pop)
		require.NotEmpty(t, want)
		require.Equal(t, want, after.tripsPerJob(t, pop), pop.Queue)
	}
}

type tappedBroker struct {
	tap    *wiretap.Tap
	client *client.Client
}

func newTappedBroker(t *testing.T, database string) *tappedBroker {
	b := &tappedBroker{tap: wiretap.New(t, database)}
	b.client = testkit.NewClient(t, testkit.StartCluster(t, b.tap.URL(), 1).URLs()...)
	_, err := b.client.DeclareApp(t.Context(), "shop")
	require.NoError(t, err)
	return b
}

// tripsPerJob counts each distinct round trip. Rounding leaves out those of background work.
func (b *tappedBroker) tripsPerJob(t *testing.T, pop client.PopRequest) map[string]int {
	const jobs = 100
	b.runJob(t, pop)
	b.tap.Take()
	for range jobs {
		b.runJob(t, pop)
	}

	totals := map[string]int{}
	for _, trip := range b.tap.Take() {
		totals[trip.Shape()]++
	}
	perJob := map[string]int{}
	for trip, total := range totals {
		isOfConnection := trip == "" || trip == "fence" // these depend on the pool and on time
		if rounded := (total + jobs/4) / jobs; rounded > 0 && !isOfConnection {
			perJob[trip] = rounded
		}
	}
	return perJob
}

// runJob returns a job once before it completes it, so that a full round runs as well as the shorter way.
func (b *tappedBroker) runJob(t *testing.T, pop client.PopRequest) {
	headers := map[string]string{taskinfo.TaskHeader: "mail"}
	_, err := b.client.Push(t.Context(), []client.Item{{Queue: pop.Queue, Payload: []byte("{}"), Headers: headers}})
	require.NoError(t, err)

	pop.Wait, pop.Timeout = true, testkit.Timeout
	for _, isLast := range []bool{false, true} {
		popped, err := b.client.Pop(t.Context(), pop)
		require.NoError(t, err)
		require.NotNil(t, popped)

		ack := popped.Messages[0].Ack()
		if !isLast {
			ack.Status, ack.DelayMs = client.Retry, new(int64(0))
		}
		result, err := b.client.Ack(t.Context(), pop.Group, ack)
		require.NoError(t, err)
		require.True(t, result.Success)
	}
}
