package outcomes

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"waggle/broker/internal/delivery"
	"waggle/broker/internal/process"
)

func TestEachCountHasItsOwnMetric(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewRegistry()
	New(process.Metrics{Registerer: registry}).Add(process.NewActivities(1).Of(1), delivery.Counts{
		DeadLetters: 1, Poisoned: 2, Filtered: 3, Cancelled: 4, Recorded: 5, Isolated: 6, Delayed: 7, Failed: 8,
	})

	families, err := registry.Gather()
	require.NoError(t, err)
	values := map[string]float64{}
	for _, family := range families {
		values[family.GetName()] = family.Metric[0].Counter.GetValue()
	}
	require.Equal(t, map[string]float64{
		"waggle_broker_dead_letters_total": 1, "waggle_broker_poison_messages_total": 2,
		"waggle_broker_filtered_messages_total": 3, "waggle_broker_cancelled_messages_total": 4,
		"waggle_broker_recorded_attempts_total": 5, "waggle_broker_isolated_deliveries_total": 6,
		"waggle_broker_retry_delays_total": 7,
	}, values)
}
