package triptest_test

import (
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
	"waggle/test/workload"
)

const brokerCount, keysPerQueue = 3, 4

var paths = []workload.Path{
	{Name: "partition", Start: workload.Jobs{Delivery: client.PerPartition}.Start},
	{Name: "key", Start: workload.Jobs{Delivery: client.PerKey}.Start},
	{Name: "sqs", Start: workload.SQS},
	{Name: "sqs_fifo", Start: workload.SQSFIFO},
	{Name: "kafka", Start: workload.Kafka{}.Start},
	{Name: "kafka_consumer", Start: workload.Kafka{ConsumerProtocol: true}.Start},
	{Name: "timer", Start: workload.Timers},
	{Name: "outbox", Start: workload.Outbox},
	{Name: "destination", Start: workload.Destinations},
}

// site is a path whose brokers reach the database through a tap.
type site struct {
	*workload.Traffic
	tap *wiretap.Tap
}

func startSite(t *testing.T, path workload.Path, queues int) *site {
	url := pgtest.New(t, pgtest.Finalized()).URL
	direct, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(direct.Close)

	tap := wiretap.New(t, url)
	launch := func(start workload.StartCluster, settings ...string) testkit.Cluster {
		return start(t, tap.URL(), brokerCount, settings...)
	}
	traffic := path.Start(t, &workload.Site{Queues: workload.QueueNames(queues), Direct: direct, Launch: launch})
	return &site{Traffic: traffic, tap: tap}
}
