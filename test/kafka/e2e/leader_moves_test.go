package e2e_test

import (
	"maps"
	"slices"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"waggle/internal/testkit"
)

// echoes are librdkafka clients that consume what they produce, by topic.
type echoes map[string]*consumer

// pythons returns an interpreter for each tested librdkafka.
func pythons(t *testing.T) map[string]string {
	return map[string]string{
		"debian":  testkit.DebianPython,
		"2.6":     testkit.Path(t, "bin/kafka/python-2.6/bin/python3"),
		"current": currentPython(t),
	}
}

func startEchoes(t *testing.T, c *cluster, prefix string) echoes {
	started := echoes{}
	for version, python := range pythons(t) {
		name := prefix + "-" + version
		c.createTopic(t, name, 6)
		command := []string{python, testkit.Path(t, "deploy/test/kafka/confluent_echo.py")}
		s := &session{T: t, driver: driver{command: command}, cluster: c, topic: name, longLived: true}
		started[name] = s.consume()
	}
	started.awaitProgress(t)
	return started
}

func (e echoes) awaitProgress(t *testing.T) {
	t.Helper()
	for _, echo := range e {
		echo.next(len(echo.unread()))
	}
	for name, echo := range e {
		t.Log("waiting for librdkafka", name)
		echo.next(5)
	}
}

func TestLibrdkafkaLeavesBrokersThatNeverReturn(t *testing.T) {
	requireRealClients(t)
	c := startCluster(t, 3, "WAGGLE_MESH=off")
	clients := startEchoes(t, c, "echo")

	for i, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		c.brokers[i].Signal(signal)
		c.brokers[i].ExitCode(t, testkit.Timeout)
		clients.awaitProgress(t)
	}
}

func TestLibrdkafkaRewindsWithoutAGroupAfterAFailover(t *testing.T) {
	requireRealClients(t)
	r := startFailoverRun(t)
	var consumers []*consumer
	for _, version := range []string{"2.6", "current"} {
		command := []string{pythons(t)[version], testkit.Path(t, "deploy/test/kafka/confluent_assigned.py")}
		s := &session{T: t, driver: driver{command: command}, cluster: r.cluster, topic: failoverTopic, longLived: true}
		consumers = append(consumers, s.consume())
	}

	// The consumers are frozen until the log has grown past their offset again.
	r.readAhead(func(records ...*kgo.Record) { r.cluster.produce(t, records...) })
	for _, c := range consumers {
		c.next(keptRecords + lostRecords + 1)
		require.NoError(t, c.command.Process.Signal(syscall.SIGSTOP))
	}
	r.failOver()

	for _, c := range consumers {
		require.NoError(t, c.command.Process.Signal(syscall.SIGCONT))
		for _, record := range numbered("new", newRecords) {
			require.Equal(t, string(record.Value), c.next(1)[0])
		}
	}
}

func TestNoBrokerOmitsALeaderOfAnother(t *testing.T) {
	requireRealClients(t)
	c := startCluster(t, 3, "WAGGLE_MESH=off")
	c.createTopic(t, "ledger", 64)
	address := c.brokers[0].KafkaAddress()
	see := func(peer *testkit.Member) (listed, leads bool) {
		seen := topologyOf(t, peer)
		listed = slices.Contains(slices.Collect(maps.Values(seen.addresses)), address)
		return listed, slices.Contains(seen.roles, address)
	}

	c.brokers[0].Signal(syscall.SIGTERM)
	omitting := map[string]bool{}
	var listedIdle bool
	eventually(t, "no peer lists the broker", func() bool {
		for _, peer := range c.brokers[1:] {
			listed, leads := see(peer)
			listedIdle = listedIdle || listed && !leads
			if !listed {
				omitting[peer.Name] = true
			}
			require.False(t, leads && len(omitting) > 0, "%s names it after %v omitted it", peer.Name, omitting)
		}
		return len(omitting) == 2
	})
	require.True(t, listedIdle)

	c.brokers[0].ExitCode(t, testkit.Timeout)
	c.brokers[0].Restart(t)
	naming := map[string]bool{}
	eventually(t, "every broker names it as a leader", func() bool {
		for _, peer := range c.brokers {
			listed, leads := see(peer)
			if leads {
				naming[peer.Name] = true
			}
			require.False(t, !listed && len(naming) > 0, "%s omits it after %v named it", peer.Name, naming)
		}
		return len(naming) == 3
	})
}
