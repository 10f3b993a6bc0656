package host_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/longtest"
	"waggle/internal/testkit/natstest"
	"waggle/internal/testkit/rabbittest"
	"waggle/pg/pgtest"
)

// connectorPeer is another broker on loopback that keeps its data over a restart.
type connectorPeer struct {
	source, destination string
	start               func() (stop func())
	// prepare creates the peer's queue and publishes one message to it.
	prepare func(body []byte)
}

func peerPort(t *testing.T) int { return int(netip.MustParseAddrPort(testkit.FreeAddress(t)).Port()) }

// Messages go from one queue through the peer to another queue, and the peer restarts meanwhile.
func TestConnectorsSurviveAPeerRestart(t *testing.T) {
	t.Parallel()
	restartPeers(t, "partition")
}

func TestKeyDeliverySurvivesAPeerRestart(t *testing.T) {
	longtest.Require(t)
	t.Parallel()
	restartPeers(t, "key")
}

func restartPeers(t *testing.T, delivery string) {
	for kind, create := range map[string]func(*testing.T) connectorPeer{"nats": natsPeer, "kafka": kafkaPeer, "rabbitmq": rabbitPeer} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			peer := create(t)
			stop := peer.start()
			t.Cleanup(func() { stop() })
			peer.prepare([]byte("not JSON \xff"))
			c := testkit.NewClient(
				t,
				testkit.StartCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 2, testkit.ConnectorsFile(t, `
sources: {in: {type: %[1]s, queue: in, %[2]s}}
destinations: {out: {type: %[1]s, queue: out, ratePerSecond: 100, timeoutMs: 3000, delivery: %[4]s, %[3]s}}`,
					kind, peer.source, peer.destination, delivery)).URLs()...,
			)
			items, want := make([]client.Item, 600), map[string][]string{}
			for i := range items {
				key := fmt.Sprint(i % 20)
				items[i], want[key] = client.Item{Queue: "out", Key: key, Payload: fmt.Append(nil, i)}, append(want[key], fmt.Sprint(i))
			}
			_, err := c.Push(t.Context(), items[:len(items)/2])
			require.NoError(t, err)
			got := testkit.ReceiveMessages(t, c, "in", 20)
			stop()
			_, err = c.Push(t.Context(), items[len(items)/2:])
			require.NoError(t, err)
			testkit.Pace(time.Second)
			stop = peer.start()
			require.Equal(
				t,
				want,
				testkit.PayloadsByKey(append(got, testkit.ReceiveMessages(t, c, "in", len(items)-len(got))...)),
			)
			for queue, count := range map[string]int{"in": 1, "out": 0} {
				letters, err := c.DeadLetters(t.Context(), client.DeadLetterQuery{Queue: queue})
				require.NoError(t, err)
				require.Len(t, letters, count)
			}
		})
	}
}

func natsPeer(t *testing.T) connectorPeer {
	server := natstest.New(t, "")
	url := server.URL()
	return connectorPeer{
		source: fmt.Sprintf("servers: %q, stream: s, durable: d", url), destination: fmt.Sprintf("servers: %q, subject: s", url),
		start: func() func() {
			server.Start()
			return server.Stop
		},
		prepare: func(body []byte) {
			conn, err := nats.Connect(url)
			require.NoError(t, err)
			defer conn.Close()
			js, err := jetstream.New(conn)
			require.NoError(t, err)
			_, err = js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "s"})
			require.NoError(t, err)
			_, err = js.Publish(t.Context(), "s", body)
			require.NoError(t, err)
		},
	}
}

func kafkaPeer(t *testing.T) connectorPeer {
	port, dir := peerPort(t), t.TempDir()
	address := fmt.Sprint("127.0.0.1:", port)
	return connectorPeer{
		source: fmt.Sprintf("bootstrapServers: %q, topics: [t], groupId: g", address), destination: fmt.Sprintf("bootstrapServers: %q, topic: t", address),
		start: func() func() {
			server, err := kfake.NewCluster(kfake.Ports(port), kfake.SeedTopics(4, "t"), kfake.DataDir(dir))
			require.NoError(t, err)
			return server.Close
		},
		prepare: func(body []byte) {
			producer, err := kgo.NewClient(kgo.SeedBrokers(address))
			require.NoError(t, err)
			defer producer.Close()
			require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: body}).FirstErr())
		},
	}
}

func rabbitPeer(t *testing.T) connectorPeer {
	server := rabbittest.New(t)
	return connectorPeer{
		source:      fmt.Sprintf("connectionUrl: %q, queueName: q", server.URL),
		destination: fmt.Sprintf("url: %q, routingKey: q", server.URL),
		start:       func() func() { return server.Start(t).Kill },
		prepare: func(body []byte) {
			channel := server.Channel(t)
			_, err := channel.QueueDeclare("q", true, false, false, false, amqp.Table{"x-single-active-consumer": true})
			require.NoError(t, err)
			message := amqp.Publishing{MessageId: "bad", Body: body}
			require.NoError(t, channel.PublishWithContext(t.Context(), "", "q", false, false, message))
		},
	}
}
