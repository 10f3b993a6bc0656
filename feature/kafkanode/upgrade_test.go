package kafkanode

import (
	"context"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/pg"
)

func TestAnEarlierBrokerCountsUntilItHasGone(t *testing.T) {
	t.Parallel()
	now, left := time.Now(), false
	upgrade := NewUpgrade(func(context.Context, uuid.UUID) (bool, error) { return left, nil })
	after := func(passed time.Duration, live ...pg.Broker) bool {
		now = now.Add(passed)
		upgraded, err := upgrade.Observe(t.Context(), live, now)
		require.NoError(t, err)
		return upgraded
	}

	current := pg.Broker{Kafka: "a:1"}
	current.Build.Knows = 27
	earlier := pg.Broker{Kafka: "b:1", Draining: true}
	earlier.StartID = uuid.New()
	earlier.Build.Knows = 26
	withoutAddress := pg.Broker{Registration: earlier.Registration}

	require.True(t, after(0, current, withoutAddress))
	require.True(t, after(time.Hour), "an outage changes nothing")
	require.False(t, after(time.Second, current, earlier))
	require.False(t, after(time.Second, current), "one read misses it")
	require.False(t, after(time.Hour, current), "it has not reconnected after an outage")
	require.False(t, after(time.Second, withoutAddress), "its row has come back")

	for range pg.LiveWithin / time.Second {
		require.False(t, after(time.Second, current))
	}
	require.True(t, after(time.Second, current), "it was killed")

	require.False(t, after(time.Second, earlier))
	left = true
	require.True(t, after(time.Second, current), "it has shut down")
}
