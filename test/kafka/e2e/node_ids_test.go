package e2e_test

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/api/kafka"
	"waggle/api/kafka/kafkatest"
	"waggle/feature/kafkanode"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger/kafkaledger"
	"waggle/internal/testkit/releasetest"
	"waggle/pg/pgtest"
)

// topology is what one broker says about the cluster.
type topology struct {
	// addresses has the brokers by ID.
	addresses map[int32]string
	// roles has the addresses of the controller, the leaders of the topic "ledger" and some coordinators.
	roles            []string
	consumerProtocol bool
	// serving counts the brokers without those that have just started or stopped.
	serving int
}

func (seen topology) hasSmallIDs() bool {
	return slices.Max(slices.Collect(maps.Keys(seen.addresses))) < kafkanode.IDLimit
}

func topologyOf(t *testing.T, broker *testkit.Member) topology {
	conn := kafkatest.Dial(t, broker.KafkaAddress())
	defer func() { _ = conn.Close() }()

	serving := kafkatest.Do[*kmsg.DescribeClusterResponse](conn, kmsg.NewPtrDescribeClusterRequest()).Brokers
	request := &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new("ledger")}}}
	metadata := kafkatest.Do[*kmsg.MetadataResponse](conn, request)
	seen := topology{addresses: map[int32]string{}, serving: len(serving)}
	for _, b := range metadata.Brokers {
		seen.addresses[b.NodeID] = net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
	}

	seen.roles = []string{seen.addresses[metadata.ControllerID]}
	for _, partition := range metadata.Topics[0].Partitions {
		seen.roles = append(seen.roles, seen.addresses[partition.Leader])
	}
	find := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: strings.Fields("a b c d e f g h")}
	for _, found := range kafkatest.Do[*kmsg.FindCoordinatorResponse](conn, find).Coordinators {
		seen.roles = append(seen.roles, net.JoinHostPort(found.Host, fmt.Sprint(found.Port)))
	}

	for _, key := range kafkatest.Do[*kmsg.ApiVersionsResponse](conn, &kmsg.ApiVersionsRequest{}).ApiKeys {
		seen.consumerProtocol = seen.consumerProtocol || key.ApiKey == kmsg.ConsumerGroupHeartbeat.Int16()
	}
	return seen
}

// agreedTopology waits until every broker names count nodes, and requires that they agree.
func agreedTopology(t *testing.T, brokers testkit.Cluster, count int) topology {
	t.Helper()
	eventually(t, "every broker knows its peers", func() bool {
		known := true
		for _, broker := range brokers {
			seen := topologyOf(t, broker)

			known = known && seen.serving == count && len(seen.addresses) == count
			known = known && seen.consumerProtocol && seen.hasSmallIDs()
		}
		return known
	})

	agreed := topologyOf(t, brokers[0])
	for _, broker := range brokers[1:] {
		require.Equal(t, agreed, topologyOf(t, broker))
	}
	return agreed
}

func restartAs(t *testing.T, broker *testkit.Member, build string) {
	broker.Signal(syscall.SIGTERM)
	require.Zero(t, broker.ExitCode(t, testkit.Timeout))
	broker.Build = build
	broker.Restart(t)
}

func TestNodeIDsSurviveACollisionAndARestart(t *testing.T) {
	t.Parallel()
	seen := map[int32]string{}
	var first, second string
	for i := 0; first == ""; i++ {
		second = fmt.Sprintf("broker-%d.invalid:9092", i)
		first = seen[kafka.NodeID(second)]
		seen[kafka.NodeID(second)] = second
	}

	// Brokers behind one load balancer share their address.
	database := pgtest.New(t, pgtest.Finalized()).URL
	brokers := testkit.StartKafkaCluster(t, database, 2, "WAGGLE_KAFKA_ADVERTISE="+max(first, second))
	before := agreedTopology(t, brokers, 1)

	colliding := testkit.NewMember(t, "colliding", database, "WAGGLE_KAFKA_ADVERTISE="+min(first, second))
	colliding.EnableKafka(t)
	colliding.Restart(t)
	after := agreedTopology(t, append(brokers, colliding), 2)
	require.Subset(t, after.addresses, before.addresses)
	require.Subset(t, after.roles, []string{first, second})

	restartAs(t, colliding, "")
	require.Equal(t, after.addresses, topologyOf(t, colliding).addresses)
	require.Equal(t, after, agreedTopology(t, append(brokers, colliding), 2))
}

func TestLibrdkafkaDescribesTheCluster(t *testing.T) {
	requireRealClients(t)
	for _, version := range []string{"2.6", "current"} {
		t.Run(version, func(t *testing.T) {
			command := []string{pythons(t)[version], testkit.Path(t, "deploy/test/kafka/confluent_cluster.py")}
			s := &session{T: t, driver: driver{command: command}, cluster: startCluster(t, 3), topic: "described"}
			s.feed(nil, "describe")
		})
	}
}

// finalizedBy returns a database that an earlier build has migrated and finalized. A later finalize would lock it out.
func finalizedBy(t *testing.T, build string) string {
	database := pgtest.New(t, pgtest.Empty()).URL
	for _, command := range []string{"up", "finalize"} {
		process := testkit.StartProgram(t, build, nil, nil, "migrate", command, "--database-url", database)
		require.Zero(t, process.ExitCode(t, testkit.Timeout), process.Log.String())
	}
	return database
}

func TestClientsKeepTheirNodesThroughAnUpgradeAndBack(t *testing.T) {
	requireRealClients(t)
	earlier, err := releasetest.Named(t, "0.6.0").Builder(t)()
	require.NoError(t, err)
	c := startClusterOn(t, finalizedBy(t, earlier), 3)
	for _, broker := range c.brokers {
		restartAs(t, broker, earlier)
	}

	load := kafkaledger.Start(t, kafkaledger.Config{Topic: "ledger", Steady: true}, c.brokers.KafkaAddresses())
	before := agreedTopology(t, c.brokers, 3)
	clients := echoes{}

	for round, build := range []string{"", earlier} {
		maps.Copy(clients, startEchoes(t, c, fmt.Sprint("round", round)))
		for _, broker := range c.brokers {
			restartAs(t, broker, build)
			require.Equal(t, before.roles, agreedTopology(t, c.brokers, 3).roles)
			load.AwaitProgress(t)
			clients.awaitProgress(t)
		}
	}
	load.Finish(t)
}
