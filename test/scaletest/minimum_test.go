package scaletest_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/workload"
)

func TestEveryPathWorksWithFiveConnections(t *testing.T) {
	requireScale(t)
	for _, path := range []workload.Path{
		{Name: "partition", Start: workload.Jobs{Delivery: client.PerPartition}.Start},
		{Name: "key", Start: workload.Jobs{Delivery: client.PerKey}.Start},
		{Name: "transaction", Start: workload.Transactions},
		{Name: "sqs_fifo", Start: workload.SQSFIFO},
		{Name: "kafka", Start: workload.Kafka{}.Start},
		{Name: "timer", Start: workload.Timers},
		{Name: "outbox", Start: workload.Outbox},
		{Name: "destination", Start: workload.Destinations},
	} {
		t.Run(path.Name, func(t *testing.T) { sendWithFiveConnections(t, path) })
	}
}

func sendWithFiveConnections(t *testing.T, path workload.Path) {
	const queues, messages = 5, 300
	database := pgtest.New(t, pgtest.Finalized())
	direct, err := pgxpool.New(t.Context(), database.URL)
	require.NoError(t, err)
	t.Cleanup(direct.Close)

	var brokers testkit.Cluster
	launch := func(start workload.StartCluster, settings ...string) testkit.Cluster {
		brokers = start(t, database.URL, 2, append(settings, "WAGGLE_MAX_CONNECTIONS=5")...)
		return brokers
	}
	traffic := path.Start(t, &workload.Site{Queues: workload.QueueNames(queues), Direct: direct, Launch: launch})

	var sending errgroup.Group
	sending.SetLimit(30)
	for n := range messages {
		m := workload.Message{Queue: n % queues, Broker: n % 2, Key: n % 3}
		sending.Go(func() error { return traffic.Send(t.Context(), m) })
	}
	require.NoError(t, sending.Wait())
	traffic.Await(t, messages)

	testkit.AwaitSQL(t, testkit.ConnectTo(t, database.URL), `(select count(*) <= 10 from pg_stat_activity
		where datname = current_database() and application_name like 'waggle%')`)
	for _, m := range brokers {
		require.NotContains(t, m.Log.String(), "53300")
	}
}
