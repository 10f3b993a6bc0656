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

// deliveredPaths have consumers that report their deliveries.
var deliveredPaths = []workload.Path{
	{Name: "partition", Start: workload.Jobs{Delivery: client.PerPartition}.Start},
	{Name: "key", Start: workload.Jobs{Delivery: client.PerKey}.Start},
	{Name: "message", Start: workload.Jobs{Delivery: client.PerMessage}.Start},
	{Name: "task", Start: workload.Tasks},
	{Name: "sqs", Start: workload.SQS},
	{Name: "sqs_fifo", Start: workload.SQSFIFO},
	{Name: "kafka", Start: workload.Kafka{}.Start},
}

// site is a path whose brokers reach the database through a tap.
type site struct {
	*workload.Traffic
	tap     *wiretap.Tap
	brokers testkit.Cluster
}

func startSite(t *testing.T, path workload.Path, queues int, adjust ...func(*workload.Site, *wiretap.Tap)) *site {
	url := pgtest.New(t, pgtest.Finalized()).URL
	direct, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(direct.Close)

	s := &site{tap: wiretap.New(t, url)}
	launch := func(start workload.StartCluster, settings ...string) testkit.Cluster {
		s.brokers = start(t, s.tap.URL(), brokerCount, settings...)
		return s.brokers
	}
	place := &workload.Site{Queues: workload.QueueNames(queues), Direct: direct, Launch: launch}
	for _, change := range adjust {
		change(place, s.tap)
	}

	s.Traffic = path.Start(t, place)
	return s
}
