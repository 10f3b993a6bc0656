package javatest_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/testkit/releasetest"
	"waggle/test/kafka/javatest"
)

func TestJavaClientsFollowTheNodeIDsThroughARollbackAndAnUpgrade(t *testing.T) {
	javatest.Require(t)
	earlier, err := releasetest.Named(t, "0.5.0").Builder(t)()
	require.NoError(t, err)

	run := startLedger(t, javatest.KafkaModule, "transactional")
	for _, build := range []string{earlier, ""} {
		for _, broker := range run.cluster.Brokers {
			broker.Build = build
		}
		run.roll()
	}

	// Another roll makes the clients load the final IDs.
	run.ledger.Until(t, "the IDs have changed", func() bool {
		return strings.Contains(run.cluster.Brokers[0].Log.String(), "kafka node IDs changed")
	})
	run.roll()
	total := run.audit()
	require.Equal(t, total, observe(t, run.cluster).committed("copiers"))
}
