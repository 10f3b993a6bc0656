package jobtest

import (
	"encoding/json"
	"net/http"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/client"
	"waggle/internal/storage/migration"
	"waggle/internal/testkit"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/longtest"
	"waggle/pg/pgtest"
)

var previousVersion = "--target-version=" + strconv.Itoa(migration.JobControl-1)

func migrate(t *testing.T, database string, arguments ...string) {
	t.Helper()
	arguments = append([]string{"migrate"}, arguments...)
	p := testkit.StartProcess(t, []string{"WAGGLE_DATABASE_URL=" + database}, nil, arguments...)
	require.Zero(t, p.ExitCode(t, testkit.Timeout), p.Log)
}

// startBeforeFinalize starts a broker on a database that lacks migration.JobControl.
func startBeforeFinalize(t *testing.T) (q jobQueue, database string) {
	database = pgtest.New(t, pgtest.Empty()).URL
	migrate(t, database, "up", previousVersion)
	return newJobQueue(t, testkit.StartCluster(t, database, 1)[0], "q"), database
}

func TestJobControlWaitsForFinalize(t *testing.T) {
	t.Parallel()
	q, database := startBeforeFinalize(t)
	q.push("a")
	before := q.call(http.MethodGet, "", "")

	for _, got := range []testkit.Response{
		q.call(http.MethodPut, "", `{"paused":true,"maxOpen":10}`),
		q.call(http.MethodPut, "", `{"paused":true,"fair":true}`),
		q.call(http.MethodPut, "", `{"paused":true,"maxInFlightPerPartition":1}`),
		q.call(http.MethodPut, "", `{"paused":true,"historySeconds":60}`),
		q.call(http.MethodPost, "/messages/cancel", `{"partition":"p","offset":0}`),
		q.call(http.MethodGet, "/messages/status?partition=p&offset=0&wait=true", ""),
	} {
		require.Equal(t, http.StatusConflict, got.Status, got.Body)
		require.Contains(t, got.Body, `"migration_required"`)
		require.Contains(t, got.Body, "waggle migrate finalize")
	}
	require.Equal(t, before, q.call(http.MethodGet, "", ""))
	q.configureGroup(before.Body) // the defaults need no migration
	q.complete("a", "1")

	q.push("b")
	running := q.pop("b")
	migrate(t, database, "finalize")
	q.configureGroup(`{"historySeconds":60}`)
	running.Result = new(json.RawMessage("2"))
	q.ack(running)
	q.status(q.named("a"), client.JobSettled)
	require.Equal(t, "2", string(q.status(q.named("b"), client.JobCompleted).Result))
}

// A data plane without a heartbeat stands for a broker in the seconds after finalize.
func TestABrokerThatMissedFinalizeHonoursCancellations(t *testing.T) {
	t.Parallel()
	q, database := startBeforeFinalize(t)
	stale := featuretest.Open(t, database, nil).Env
	q.push("a1", "a2", "a3")
	running := popFrom(t, stale.Broker, "a1")
	q.push("b")

	migrate(t, database, "finalize")
	q.cancel(q.named("a1"), client.JobCancelling)
	q.cancel(q.named("a2"), client.JobCancelled)
	q.cancel(q.named("b"), client.JobCancelled)

	// The extension rewrites the job's row, which must keep the cancellation.
	_, renewal, err := stale.Broker.ExtendJobs(t.Context(), broker.DefaultTenant, running.Lease, 3600, nil)
	require.NoError(t, err)
	require.Len(t, renewal.Cancelled, 1)
	require.True(t, q.status(q.named("a1"), client.JobLeased).Cancelling)
	running.Status = broker.AckRetry
	require.True(t, stale.Broker.Ack(t.Context(), broker.DefaultTenant, "g", []broker.AckItem{running})[0].Success)
	popFrom(t, stale.Broker, "a3")

	q.configureGroup(`{"historySeconds":60}`)
	q.push("c")
	last := popFrom(t, stale.Broker, "c")
	last.Result = "7"
	require.True(t, stale.Broker.Ack(t.Context(), broker.DefaultTenant, "g", []broker.AckItem{last})[0].Success)
	require.Equal(t, "7", string(q.status(q.named("c"), client.JobCompleted).Result))
	require.False(t, stale.DB.HasStep(migration.JobControl), "the broker has noticed, so this test proves nothing")
}

// popFrom expects exactly one job, and returns the ack that completes it.
func popFrom(t *testing.T, b *broker.Broker, id string) broker.AckItem {
	t.Helper()
	got, err := b.Pop(t.Context(), broker.PopRequest{
		Tenant: broker.DefaultTenant, Queue: "q", Group: "g", Delivery: broker.PerKey,
		Batch: 10, Partitions: 1, Wait: true, Timeout: testkit.Timeout,
	})
	require.NoError(t, err)
	require.NotNil(t, got, "%s was not delivered", id)
	defer got.Release()

	part := got.Parts[0]
	require.Len(t, part.Messages, 1)
	require.Equal(t, strconv.Quote(id), string(part.Messages[0].Payload))
	return broker.AckItem{
		TransactionID: id, PartitionID: part.PartitionID.String(), Lease: got.Lease.String(),
		Status: broker.AckCompleted,
	}
}

func TestABrokerKeepsWorkingAfterMigrateDown(t *testing.T) {
	longtest.Require(t) // it waits for a heartbeat
	t.Parallel()
	database := pgtest.New(t, pgtest.Finalized()).URL
	q := newJobQueue(t, testkit.StartCluster(t, database, 1)[0], "q")
	q.push("a", "b")
	q.cancel(q.named("a"), client.JobCancelled)
	running := q.pop("b")

	migrate(t, database, "down", previousVersion)
	testkit.Eventually(t, "the broker stops using the dropped columns", func() bool {
		testkit.BackOff(t.Context())
		result, err := q.client.Ack(t.Context(), q.group, running)
		return err == nil && result.Success
	})
	q.push("c")
	q.ack(q.pop("c"))
}
