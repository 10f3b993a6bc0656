package growthtest_test

import (
	"errors"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"waggle/client"
	"waggle/client/worker"
	"waggle/internal/testkit"
	"waggle/test/workload"
)

const (
	pathBrokers, pathQueues, pathKeys = 2, 10, 4
	// A measurement sends pathRate messages per second for pathWindow.
	pathRate, pathWindow = 50, 2 * time.Second
	// heldMessages pass through each queue under the snapshot before the measurement.
	heldMessages = 3000
)

var heldQueues = flag.Int("held-queues", 2, "number of queues under a snapshot, except for key and delayed jobs")

var rateLimited = &client.ConfigureGroupRequest{RatePerSecond: new(100_000.0), MaxInFlight: new(1000)}

var messagePaths = []workload.Path{
	{Name: "partition", Start: workload.Jobs{Delivery: client.PerPartition}.Start},
	{Name: "key", Start: workload.Jobs{Delivery: client.PerKey}.Start},
	{Name: "delayed", Start: workload.Jobs{Delivery: client.PerKey, Delay: 20 * time.Millisecond}.Start},
	{Name: "history", Start: workload.Jobs{
		Delivery: client.PerMessage,
		Settings: &client.ConfigureGroupRequest{HistorySeconds: new(3600), Fair: new(true)},
		Handle:   failSome,
	}.Start},
	{Name: "limited_key", Start: workload.Jobs{Delivery: client.PerKey, Settings: rateLimited}.Start},
	{Name: "limited_partition", Start: workload.Jobs{
		Delivery: client.PerPartition,
		Settings: &client.ConfigureGroupRequest{RatePerSecond: rateLimited.RatePerSecond},
		Handle:   failSome,
	}.Start},
	{Name: "transaction", Start: workload.Transactions},
	{Name: "sqs", Start: workload.SQS},
	{Name: "sqs_fifo", Start: workload.SQSFIFO},
	{Name: "kafka", Start: workload.Kafka{CommitEach: true}.Start},
	{Name: "kafka_consumer", Start: workload.Kafka{CommitEach: true, ConsumerProtocol: true}.Start},
	{Name: "outbox", Start: workload.Outbox},
	{Name: "destination", Start: workload.Destinations},
}

// failSome retries the jobs of one key once, and then dead-letters them.
func failSome(m client.Message) (last bool, err error) {
	switch {
	case !strings.HasSuffix(m.Key, "-0"):
		return true, nil
	case m.DeliveryAttempt <= 1:
		return false, worker.RetryAfter(time.Millisecond, errors.New("first attempt"))
	default:
		return true, worker.DeadLetter(errors.New("second attempt"))
	}
}

// kafkaTransactions do get more expensive under a snapshot; see docs/operate/postgres.md.
var kafkaTransactions = workload.Path{Name: "kafka_transaction", Start: workload.Kafka{Transactional: true}.Start}

func TestPathsAtTenTimesTheSize(t *testing.T) {
	t.Parallel()
	for _, path := range append(messagePaths, kafkaTransactions) {
		t.Run(path.Name, func(t *testing.T) {
			requireFlat(t, newSite(t, usualScale), newSite(t, largeScale), func(s *site) cost {
				return startFlow(t, s, path, pathQueues).measure(t)
			})
		})
	}
}

// The tables are small here, because the planner then sees no harm in a scan. The leader's jobs are counted too.
func TestPathsUnderASnapshot(t *testing.T) {
	t.Parallel()
	for _, path := range messagePaths {
		t.Run(path.Name, func(t *testing.T) {
			queues := *heldQueues
			if path.Name == "key" || path.Name == "delayed" {
				queues = pathQueues
			}

			s := newSite(t, emptyScale)
			s.enableJobs(t)
			f := startFlow(t, s, path, queues)
			baseline := f.measure(t)

			s.holdSnapshot(t)
			for range 3 {
				f.burst(t, queues*heldMessages/3)
				s.exec(t, "vacuum analyze") // as autovacuum would
			}
			f.measure(t) // lets the background work of the bursts end

			held := f.measure(t)
			t.Logf("under the snapshot:\n%s", held)
			requireWithin(t, 3, baseline, held)
		})
	}
}

// flow is the traffic of one path on one site.
type flow struct {
	site    *site
	traffic *workload.Traffic
	queues  int
	sent    int
}

// startFlow starts the brokers and consumers of a path, and warms their caches.
func startFlow(t *testing.T, s *site, path workload.Path, queues int) *flow {
	config, err := pgxpool.ParseConfig(s.url)
	require.NoError(t, err)
	config.ConnConfig.RuntimeParams["pg_stat_statements.track"] = "none"
	direct, err := pgxpool.NewWithConfig(t.Context(), config)
	require.NoError(t, err)
	t.Cleanup(direct.Close)

	launch := func(_ workload.StartCluster, settings ...string) testkit.Cluster {
		s.start(t, pathBrokers, append(settings, "WAGGLE_STATS_INTERVAL="+pathWindow.String())...)
		return s.brokers
	}
	traffic := path.Start(t, &workload.Site{Queues: workload.QueueNames(queues), Direct: direct, Launch: launch})

	f := &flow{site: s, traffic: traffic, queues: queues}
	f.burst(t, 40*queues)
	return f
}

// send sends the next message in the background. Messages take turns over the queues, keys and brokers.
func (f *flow) send(t *testing.T, sending *errgroup.Group) {
	round := f.sent / f.queues
	m := workload.Message{Queue: f.sent % f.queues, Key: round % pathKeys, Broker: (f.sent + round/3) % pathBrokers}
	f.sent++
	sending.Go(func() error { return f.traffic.Send(t.Context(), m) })
}

// burst sends as fast as the consumers keep up. A queue has about one send in progress, so that few share a commit.
func (f *flow) burst(t *testing.T, messages int) {
	const maxBacklog = 100

	var sending errgroup.Group
	sending.SetLimit(f.queues)
	for range messages {
		f.send(t, &sending)
		if f.sent%maxBacklog == 0 {
			f.traffic.Await(t, f.sent-maxBacklog)
		}
	}
	require.NoError(t, sending.Wait())
	f.traffic.Await(t, f.sent)
}

// measure returns the cost of quiet traffic.
func (f *flow) measure(t *testing.T) cost {
	return f.site.measure(t, func() {
		var sending errgroup.Group
		began := time.Now()
		for after := time.Duration(0); after < pathWindow; after += time.Second / pathRate {
			testkit.AwaitTime(began.Add(after))
			f.send(t, &sending)
		}
		require.NoError(t, sending.Wait())
		f.traffic.Await(t, f.sent)
	})
}
