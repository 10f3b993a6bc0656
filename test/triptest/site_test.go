package triptest_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/wiretap"
	"waggle/pg/pgtest"
)

const brokerCount = 3

// site is a database with a tap, and the brokers behind it.
type site struct {
	queues []string
	tap    *wiretap.Tap
	// direct bypasses the tap, so that the statements of the test are not counted.
	direct *pgxpool.Pool

	brokers testkit.Cluster
	// clients has a client for each broker that uses no other.
	clients []*client.Client
}

// newSite returns a site whose brokers have not started, because their settings depend on the path.
func newSite(t *testing.T, queues int) *site {
	url := pgtest.New(t, pgtest.Finalized()).URL
	direct, err := pgxpool.New(t.Context(), url)
	require.NoError(t, err)
	t.Cleanup(direct.Close)

	s := &site{tap: wiretap.New(t, url), direct: direct}
	for i := range queues {
		s.queues = append(s.queues, fmt.Sprintf("queue-%d", i))
	}
	return s
}

type startCluster func(t testing.TB, database string, count int, settings ...string) testkit.Cluster

// start starts the brokers, and waits for their mesh and their leader.
func (s *site) start(t *testing.T, start startCluster, settings ...string) {
	s.brokers = start(t, s.tap.URL(), brokerCount, settings...)
	s.brokers.AwaitMesh(t)
	s.brokers.AwaitLeader(t, s.brokers[0], 0)
	for _, m := range s.brokers {
		s.clients = append(s.clients, testkit.NewClient(t, m.URL))
	}
}

// push sends a message through the Go client.
func (s *site) push(ctx context.Context, m message, options ...client.SendOption) error {
	stream := client.NewStream[int](s.clients[m.broker], s.queues[m.queue], client.WithKey(m.keyName()))
	return stream.Send(ctx, 1, options...)
}

// stored returns a function that counts the messages in all queues.
func (s *site) stored(t *testing.T) func() int {
	return func() (count int) {
		row := s.direct.QueryRow(t.Context(), "select coalesce(sum(count), 0) from waggle.segment")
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
