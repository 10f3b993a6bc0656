package difftest

import (
	"flag"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"waggle/api/kafka/kafkatest"
	"waggle/internal/testkit"
	"waggle/pg/pgtest"
	"waggle/test/kafka/javatest"
)

var seed = flag.Uint64("seed", 1, "Seed of the random sequence of requests.")

func TestMain(m *testing.M) { testkit.Main(m) }

var scenarios = []func(*session){
	(*session).cluster,
	(*session).topics,
	(*session).settings,
	(*session).emptyAndDeleted,
	(*session).badBatches,
	(*session).limits,
	(*session).idempotence,
	(*session).epochs,
	(*session).compaction,
	(*session).offsets,
	(*session).membership,
	(*session).staticMembers,
	(*session).transactions,
	(*session).fencing,
	(*session).randomWalk,
	(*session).logDirs,
	(*session).committedEpochs,
	(*session).handOver,
	(*session).consumerAdministration,
	(*session).staticConsumers,
	(*session).subscriptions,
	(*session).badHeartbeats,
	(*session).protocolChanges,
	(*session).commitsByState,
}

func TestResponsesMatchApacheKafka(t *testing.T) {
	javatest.Require(t)
	apache := javatest.StartApache(t, "log.cleaner.backoff.ms=100", "log.cleaner.dedupe.buffer.size=4194304",
		"group.consumer.assignment.interval.ms=0", "group.consumer.assignor.offload.enable=false")
	waggle := testkit.StartKafkaCluster(t, pgtest.New(t, pgtest.Finalized()).URL, 1)

	// Timestamps are recent, because Kafka's retention uses them.
	past := time.Now().Add(-time.Hour).UnixMilli()
	run := func(address string) []answer {
		s := &session{T: t, conn: kafkatest.Dial(t, address), past: past, random: rand.New(rand.NewPCG(*seed, 0))}
		s.firstEpochs = map[string]int32{}
		for _, scenario := range scenarios {
			scenario(s)
		}
		return s.transcript
	}
	want := run(apache.Addresses[0])
	got := run(waggle.KafkaAddresses()[0])
	require.Equal(t, len(want), len(got), "the requests must not depend on the responses")
	t.Logf("compared %d responses with seed %d", len(want), *seed)

	occurred := make([]bool, len(allowed))
	for i := range want {
		for _, difference := range differences(want[i], got[i]) {
			entry := slices.IndexFunc(allowed, func(a allowance) bool { return a.pattern.MatchString(difference) })
			if entry < 0 {
				t.Error(difference)
				continue
			}
			occurred[entry] = true
		}
	}
	for i, entry := range allowed {
		assert.True(t, occurred[i], "this difference is gone; remove it here and in the docs: %s", entry.line)
	}
}

func TestTheDocsListTheAllowedDifferences(t *testing.T) {
	page, err := os.ReadFile(testkit.Path(t, "docs/reference/kafka.md"))
	require.NoError(t, err)
	section := regexp.MustCompile(`(?s)### Responses that differ\n.*?\n\n(- .*?\n)\n`).FindSubmatch(page)
	require.NotNil(t, section)

	var want string
	for _, entry := range allowed {
		want += "- " + entry.line + "\n"
	}
	require.Equal(t, want, string(section[1]))
}
