// Package kafkatest runs Kafka listeners inside the test process, on a real database.
//
//	cluster := kafkatest.New(t, 2)
//	client := cluster.Client(t, kgo.DefaultProduceTopic("orders"))
//
// There is no mesh, HTTP server or leader.
package kafkatest

import (
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/api/kafka"
	"waggle/internal/testkit/featuretest"
	"waggle/internal/testkit/porttest"
)

// Cluster is some brokers on one database. It closes when its test ends.
type Cluster struct {
	// URL is the address of the database.
	URL string
	// Brokers are in the order of their start.
	Brokers []*Broker
}

// Broker is one data plane and its listener.
type Broker struct {
	*featuretest.Plane
	// Server is the listener.
	Server *kafka.Server
	// Address is its host and port.
	Address string
}

// New starts n brokers on a new database. Each function in change may edit the configuration of each broker.
func New(t testing.TB, n int, change ...func(*kafka.Config)) *Cluster {
	t.Helper()
	planes := []*featuretest.Plane{featuretest.New(t)}
	for len(planes) < n {
		planes = append(planes, featuretest.Open(t, planes[0].URL, nil))
	}
	return On(t, planes, change...)
}

// On starts a listener on each data plane.
func On(t testing.TB, planes []*featuretest.Plane, change ...func(*kafka.Config)) *Cluster {
	t.Helper()
	var listeners []net.Listener
	var peers []kafka.Broker
	for range planes {
		listener, err := net.Listen("tcp", porttest.Address(t))
		require.NoError(t, err)
		listeners = append(listeners, listener)
		peers = append(peers, kafka.NewBroker("127.0.0.1", listener.Addr().(*net.TCPAddr).Port))
	}

	cluster := &Cluster{URL: planes[0].URL}
	for i, plane := range planes {
		config := kafka.Config{
			Env:        plane.Env,
			ClusterID:  "test",
			Self:       peers[i],
			Peers:      func() []kafka.Broker { return peers },
			AutoCreate: true,
		}
		for _, edit := range change {
			edit(&config)
		}

		server := kafka.Start(config, listeners[i])
		t.Cleanup(server.Close)
		broker := &Broker{Plane: plane, Server: server, Address: listeners[i].Addr().String()}
		cluster.Brokers = append(cluster.Brokers, broker)
	}
	return cluster
}

// Client returns a franz-go client that may create topics. It closes when the test ends.
func (c *Cluster) Client(t testing.TB, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	defaults := []kgo.Opt{kgo.SeedBrokers(c.Brokers[0].Address), kgo.AllowAutoTopicCreation()}
	client, err := kgo.NewClient(append(defaults, options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}
