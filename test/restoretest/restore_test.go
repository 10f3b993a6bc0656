package restoretest

import (
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/internal/testkit"
	"waggle/internal/testkit/ledger/tenantledger"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// heartbeat is how often a broker checks its database by itself. The load continues past that check.
const heartbeat = 5 * time.Second

func TestRestore(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_RESTORE") == "" {
		t.Skip("run `make test-restore`")
	}
	for _, m := range methods {
		t.Run(m.name, func(t *testing.T) {
			t.Run("direct", func(t *testing.T) { runLedger(t, newSite(t), m) })
			t.Run("pgbouncer", func(t *testing.T) { runLedger(t, newPooledSite(t), m) })
		})
	}
}

func runLedger(t *testing.T, s *site, m method) {
	brokers := s.startBrokers()
	load := tenantledger.Start(t, brokers)
	load.AwaitProgress(t, 4)

	var restore func()
	load.Backup(func() { restore = m.backUp(s) })
	load.AwaitProgress(t, 20)

	began := time.Now()
	load.Restore(restore)
	restored := time.Now()
	t.Logf("the restore took %v", restored.Sub(began).Round(time.Millisecond))
	load.AwaitProgress(t, 4)
	t.Logf("all brokers served again within %v", time.Since(restored).Round(time.Millisecond))
	load.AwaitProgress(t, 20)
	testkit.AwaitTime(restored.Add(heartbeat + time.Second))

	load.Finish(t)
	requireRunning(t, brokers)
	requireLeader(t, brokers)
}

func requireRunning(t *testing.T, brokers testkit.Cluster) {
	for _, m := range brokers {
		select {
		case <-m.Done:
			t.Fatalf("%s has exited:\n%s", m.Name, m.Log.Tail(5))
		default:
		}
	}
}

// requireLeader checks that one broker leads, that all name it, and that it does a leader's work: it fires timers.
func requireLeader(t *testing.T, brokers testkit.Cluster) {
	operators := clientsOf(t, brokers, "*")
	testkit.Eventually(t, "all brokers name the same leader", func() bool {
		testkit.BackOff(t.Context())
		var names []string
		for _, c := range operators {
			leader, err := c.Admin().Leader(t.Context())
			require.NoError(t, err)
			names = append(names, leader.Name)
		}
		return names[0] != "" && len(slices.Compact(names)) == 1
	})

	clients := clientsOf(t, brokers, uuid.NewString())
	for _, c := range clients {
		_, err := c.Push(t.Context(), []client.Item{{Queue: "delayed", Delay: 100 * time.Millisecond}})
		require.NoError(t, err)
	}
	require.Len(t, testkit.ReceiveMessages(t, clients[0], "delayed", len(clients)), len(clients))
}

// clientsOf returns a client of each broker.
func clientsOf(t *testing.T, brokers testkit.Cluster, tenant string) (clients []*client.Client) {
	token := tenantledger.Token(t, tenant)
	for _, m := range brokers {
		clients = append(clients, testkit.NewClientOf(t, client.Config{URLs: []string{m.URL}, Token: token}))
	}
	return clients
}
