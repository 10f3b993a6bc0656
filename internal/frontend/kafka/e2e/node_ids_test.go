package e2e_test

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"waggle/internal/feature/kafkanode"
	"waggle/internal/frontend/kafka"
	"waggle/internal/frontend/kafka/kafkatest"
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
}

func topologyOf(t *testing.T, broker *testkit.Member) topology {
	conn := kafkatest.Dial(t, broker.KafkaAddress())
	defer func() { _ = conn.Close() }()

	request := &kmsg.MetadataRequest{Version: 4, Topics: []kmsg.MetadataRequestTopic{{Topic: new("ledger")}}}
	metadata := kafkatest.Do[*kmsg.MetadataResponse](conn, request)
	seen := topology{addresses: map[int32]string{}}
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

// agreedTopology waits until every broker names count nodes and knows of the upgrade, and requires that they agree.
func agreedTopology(t *testing.T, brokers testkit.Cluster, count int) topology {
	t.Helper()
	upgraded := !slices.ContainsFunc(brokers, func(m *testkit.Member) bool { return m.Build != "" })
	for _, broker := range brokers {
		eventually(t, broker.Name+" knows its peers", func() bool {
			seen := topologyOf(t, broker)
			return len(seen.addresses) == count && seen.consumerProtocol == upgraded
		})
	}

	agreed := topologyOf(t, brokers[0])
	for _, broker := range brokers[1:] {
		require.Equal(t, agreed, topologyOf(t, broker))
	}
	for id := range agreed.addresses {
		require.True(t, !upgraded || id < kafkanode.IDLimit, "node ID %d", id)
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
	require.Equal(t, after, topologyOf(t, colliding))
}

func TestLibrdkafkaDescribesTheCluster(t *testing.T) {
	requireRealClients(t)
	command := []string{currentPython(t), testkit.Path(t, "deploy/test/kafka/confluent_cluster.py")}
	s := &session{T: t, driver: driver{command: command}, cluster: startCluster(t, 3), topic: "described"}
	s.feed(nil, "describe")
}

func TestClientsFollowTheNodeIDsThroughAnUpgradeAndBack(t *testing.T) {
	requireRealClients(t)
	earlier, err := releasetest.Named(t, "0.5.0").Builder(t)()
	require.NoError(t, err)
	c := startCluster(t, 3)
	for _, broker := range c.brokers {
		restartAs(t, broker, earlier)
	}

	load := kafkaledger.Start(t, kafkaledger.Config{Topic: "ledger", Steady: true}, c.brokers.KafkaAddresses())
	before := agreedTopology(t, c.brokers, 3)
	var echoes []*consumer
	for name, python := range map[string]string{"debian": testkit.DebianPython, "current": currentPython(t)} {
		c.createTopic(t, name, 6)
		command := []string{python, testkit.Path(t, "deploy/test/kafka/confluent_echo.py")}
		s := &session{T: t, driver: driver{command: command}, cluster: c, topic: name, longLived: true}
		echo := s.consume()
		echo.next(1)
		echoes = append(echoes, echo)
	}

	for _, build := range []string{"", earlier} {
		for _, broker := range c.brokers {
			restartAs(t, broker, build)
			require.Equal(t, before.roles, agreedTopology(t, c.brokers, 3).roles)
			load.AwaitProgress(t)
			for _, echo := range echoes {
				echo.next(len(echo.unread()) + 5)
			}
		}
	}
	load.Finish(t)
}
