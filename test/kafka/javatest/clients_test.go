package javatest_test

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/api/kafka/group"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

func TestJavaClientsKeepALedgerThroughFaults(t *testing.T) {
	javatest.Require(t)
	for version, module := range map[string]string{"3.x": "clients-3", "4.x": javatest.KafkaModule} {
		for _, mode := range []string{"plain", "transactional"} {
			t.Run(mode+"-"+version, func(t *testing.T) {
				run := startLedger(t, module, mode)
				run.roll()
				run.killEachBroker()
				interruptDatabase(run.server)
				run.awaitProgress()

				total := run.audit()
				require.Equal(t, total, observe(t, run.cluster).committed("auditors"))
				if mode == "transactional" {
					require.Equal(t, total, observe(t, run.cluster).committed("copiers"))
				}
			})
		}
	}
}

// ledgerRun is Ledger.java on three brokers with a database server of their own.
type ledgerRun struct {
	*testing.T
	server  *pgtest.Server
	cluster *javatest.Cluster
	ledger  *javatest.Process
}

func startLedger(t *testing.T, module, mode string) *ledgerRun {
	// With slow commits, most kills hit an append whose producer has to retry it.
	server := pgtest.NewServer(t, map[string]string{"commit_delay": "20000", "commit_siblings": "0", "fsync": "on"})
	cluster := javatest.StartClusterOn(t, pgtest.New(t, pgtest.On(server), pgtest.Finalized()).URL)
	cluster.CreateTopic(t, "ledger", 6)
	cluster.CreateTopic(t, "copy", 6)

	// Request timeouts and changes of a transaction's coordinator or state are not warnings.
	logging := []string{
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.NetworkClient=info",
		"-Dorg.slf4j.simpleLogger.log.org.apache.kafka.clients.producer.internals=info",
	}
	ledger := javatest.Program{Module: module, Class: "Ledger", Options: logging}.Start(t, cluster.Bootstrap(), mode)
	run := &ledgerRun{T: t, server: server, cluster: cluster, ledger: ledger}
	run.awaitProgress()
	return run
}

// awaitProgress waits until the group has received records that were not yet sent when it was called.
func (r *ledgerRun) awaitProgress() {
	r.Helper()
	goal := strings.Count(r.ledger.Output.String(), "acked") + 200
	r.ledger.Until(r, "the group receives new records", func() bool {
		return strings.Count(r.ledger.Output.String(), "received") >= goal
	})
	testkit.Pause(0, 300*time.Millisecond)
}

func (r *ledgerRun) roll() {
	for _, broker := range r.cluster.Brokers {
		broker.Signal(syscall.SIGTERM)
		require.Zero(r, broker.ExitCode(r, testkit.Timeout))
		broker.Restart(r)
		r.awaitProgress()
	}
}

// killEachBroker hits every coordinator. The first broker stays down until the clients work without it.
func (r *ledgerRun) killEachBroker() {
	for i, broker := range r.cluster.Brokers {
		broker.Kill()
		if i == 0 {
			r.awaitProgress()
		}
		broker.Restart(r)
		r.awaitProgress()
	}
}

// interruptDatabase causes an outage that outlasts the brokers' own retries, so that clients get error codes.
func interruptDatabase(server *pgtest.Server) {
	server.Stop()
	testkit.Pause(group.Timeout+3*time.Second, group.Timeout+4*time.Second)
	server.Start()
}

// audit ends the program and returns the number of records. Acknowledgements are printed in the order of sending, so
// nothing is lost, doubled or reordered if the log and the group's deliveries equal them.
func (r *ledgerRun) audit() int {
	output := r.ledger.Finish(r)
	total := strings.Count(output, "acked")
	acked := r.entries(output, "acked")
	require.Equal(r, acked, r.entries(output, "received"), "the group's deliveries")

	stored := map[int32][]ledgerEntry{}
	for _, record := range r.cluster.Read(r, "ledger", total) {
		stored[record.Partition] = append(stored[record.Partition], ledgerEntry{record.Offset, string(record.Value)})
	}
	require.Equal(r, acked, stored, "the log")

	r.Logf("audited %d records", total)
	return total
}

type ledgerEntry struct {
	offset int64
	value  string
}

// entries returns the printed records of one event, by partition.
func (r *ledgerRun) entries(output, event string) map[int32][]ledgerEntry {
	entries := map[int32][]ledgerEntry{}
	for line := range strings.Lines(output) {
		fields, found := strings.CutPrefix(line, event)
		if !found {
			continue
		}

		var partition int32
		var entry ledgerEntry
		_, err := fmt.Sscan(fields, &partition, &entry.offset, &entry.value)
		require.NoError(r, err, line)
		entries[partition] = append(entries[partition], entry)
	}
	return entries
}
