// Package workload sends messages along each path that they can take, with real clients. The tests that count round
// trips and pages share it.
package workload

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
)

// Path is one way for messages to travel.
type Path struct {
	Name string
	// Start starts the brokers and the consumers.
	Start func(*testing.T, *Site) *Traffic
}

// Traffic is the two ends of a path.
type Traffic struct {
	Send func(context.Context, Message) error
	// Arrived counts the messages that have reached the end.
	Arrived func() int
	// Partitions is how many partitions of each queue the messages take turns over, or 0 if their keys decide.
	Partitions int
}

// Await waits until a total number of messages has arrived.
func (tr *Traffic) Await(t *testing.T, total int) {
	testkit.Eventually(t, fmt.Sprintf("%d messages have arrived", total), func() bool { return tr.Arrived() >= total })
}

// Message says where a message goes. Its fields are indexes.
type Message struct{ Queue, Broker, Key int }

func (m Message) keyName() string { return fmt.Sprintf("key-%d", m.Key) }

// StartCluster is testkit.StartCluster, or its variant for another protocol.
type StartCluster func(t testing.TB, database string, count int, settings ...string) testkit.Cluster

// Site is where a path runs.
type Site struct {
	Queues []string
	// Direct runs the statements of the test, which must not be counted.
	Direct *pgxpool.Pool
	// Launch starts brokers with the protocol and the settings that the path needs.
	Launch func(start StartCluster, settings ...string) testkit.Cluster
	// OneConsumer runs consumers only on the first broker, where a path lets them choose.
	OneConsumer bool
	// OnDelivery, if set, is called as soon as a consumer has received something.
	OnDelivery func()

	brokers testkit.Cluster
	// clients has a client for each broker that uses no other.
	clients []*client.Client
}

// QueueNames returns the names of a number of queues.
func QueueNames(count int) []string {
	var names []string
	for i := range count {
		names = append(names, fmt.Sprintf("queue-%d", i))
	}
	return names
}

// start starts the brokers, and waits for their mesh and their leader.
func (s *Site) start(t *testing.T, start StartCluster, settings ...string) {
	s.brokers = s.Launch(start, settings...)
	s.brokers.AwaitMesh(t)
	s.brokers.AwaitLeader(t, s.brokers[0], 0)
	for _, m := range s.brokers {
		s.clients = append(s.clients, testkit.NewClient(t, m.URL))
	}
}

// consumingBrokers returns how many of the first brokers have consumers.
func (s *Site) consumingBrokers() int {
	if s.OneConsumer {
		return 1
	}
	return len(s.brokers)
}

func (s *Site) delivered() {
	if s.OnDelivery != nil {
		s.OnDelivery()
	}
}

// push sends a message through the Go client.
func (s *Site) push(ctx context.Context, m Message, options ...client.SendOption) error {
	stream := client.NewStream[int](s.clients[m.Broker], s.Queues[m.Queue], client.WithKey(m.keyName()))
	return stream.Send(ctx, 1, options...)
}

const countStored = `select coalesce(sum((select s.base_offset + s.count from waggle.segment s
		where s.partition_id = p.id order by s.base_offset desc limit 1)), 0)::bigint
	from waggle.queue q join waggle.partition p on p.queue_id = q.id where q.name = any ($1)`

// stored returns a function that counts the messages in all queues.
func (s *Site) stored(t *testing.T) func() int {
	return func() (count int) {
		row := s.Direct.QueryRow(t.Context(), countStored, s.Queues)
		require.NoError(t, row.Scan(&count))
		return count
	}
}

// consumers returns a group for goroutines that end with the test's context. The brokers stop after them.
func consumers(t *testing.T) *sync.WaitGroup {
	group := &sync.WaitGroup{}
	t.Cleanup(group.Wait)
	return group
}

// counter counts the messages that consumers have received.
type counter struct{ atomic.Int64 }

func (c *counter) count() int { return int(c.Load()) }
