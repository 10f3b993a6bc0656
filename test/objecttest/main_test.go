package objecttest

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit"
	"waggle/internal/testkit/releasetest"
	"waggle/internal/testkit/s3test"
)

func TestMain(m *testing.M) { testkit.Main(m) }

// scenario gets the endpoint of a store, which it shares with the other scenarios.
type scenario func(t *testing.T, endpoint string)

func TestScenarios(t *testing.T) {
	if os.Getenv("WAGGLE_TEST_OBJECTS") == "" {
		t.Skip("run `make test-objects`")
	}

	testkit.Program(t) // built before any scenario's time runs

	scenarios := map[string]scenario{
		"wrong_settings":       wrongSettings,
		"failed_upload":        failedUpload,
		"outage":               unavailable(s3test.Outage),
		"hang":                 unavailable(s3test.Hang),
		"broker_without_store": brokerWithoutStore,
		"missing_object":       lostObject((*site).remove),
		"damaged_object":       lostObject((*site).damage),
		"dead_letter":          unreadableDeadLetter,
		"upload_leader_killed": leaderLostInUpload(kill),
		"upload_leader_frozen": leaderLostInUpload(freeze),
		"upload_retention":     uploadOvertaken("configure", queue, "retentionEnabled=true", "retentionSeconds=1"),
		"upload_queue_deleted": uploadOvertaken("delete", queue),
		"ledger_leader_killed": auditedLoad(kill, s3test.Outage),
		"ledger_leader_frozen": auditedLoad(freeze, s3test.Hang),
		"kafka":                kafkaClient,
		"sqs":                  sqsClient,
		"purge":                purgeLeavesBeacons,
		"failover":             failover,
		"restore":              recentRestore,
		"restore_too_old":      oldRestore,
		"copy_from_dump":       dumpedCopy,
		"copy_physical":        physicalCopy,
		"rollback":             rollback(releasetest.Named(t, "0.6.0").Builder(t)),

		"direct_killed":             writerLostBeforeCommit(kill),
		"direct_frozen":             writerLostBeforeCommit(freeze),
		"direct_outage":             directFallsBack(s3test.Outage),
		"direct_hang":               directFallsBack(s3test.Hang),
		"direct_failover":           directFailover,
		"direct_restore":            directRestore,
		"direct_kafka_idempotent":   directIdempotentProducer,
		"direct_kafka_transactions": directTransactionalProducer,
		"direct_sqs":                directSQS,
		"direct_encryption":         directEncryption,
		"direct_outdated_options":   directOutdatedOptions,
		"keyless_spool":             keylessSpool,
		"direct_max_bytes":          directMaxBytes,
		"direct_retention":          directRetention,
		"direct_spool":              directSpool,
		"direct_filters_replays":    directFiltersAndReplays,
		"direct_copy":               directCopy,
	}

	t.Run("mock", func(t *testing.T) { runAll(t, scenarios, s3test.NewFake(t).URL) })
	t.Run("seaweedfs", func(t *testing.T) { runAll(t, scenarios, s3test.StartSeaweed(t).URL) })
}

func runAll(t *testing.T, scenarios map[string]scenario, endpoint string) {
	t.Run("conformance", func(t *testing.T) { conformance(t, endpoint) })  // alone, because it has time limits
	t.Run("direct_clock", func(t *testing.T) { directClock(t, endpoint) }) // alone, because it sets the environment
	for name, run := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(t, endpoint)
		})
	}
}

func TestABrokerThatStartedInAnOutageReadsWhatTheLeaderMoved(t *testing.T) {
	s := newSite(t, s3test.NewFake(t).URL)
	s.proxy.Inject(s3test.Outage)
	reader := s.startReader()
	reader.Log.Await(t, "WG0966")
	require.NoError(t, reader.Admin().Ready(t.Context()))
	require.Contains(t, s.runExpecting(exitUsage, "serve", "--check", "--api-keys"), "that the store is running")

	s.proxy.Inject(nil)
	_, sent := s.startWithHistory()
	reader.requireMessages(queue, sent)
	require.Positive(t, reader.Metric(t, downloads))
}
