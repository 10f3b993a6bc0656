package loadtest_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/internal/testkit/featuretest"
	"waggle/pg/pgtest"
)

// In a large cluster, wakes arrive faster than claims return, and other brokers take the messages.
func TestAPopEndsAlthoughWakesKeepComing(t *testing.T) {
	t.Parallel()
	for name, request := range map[string]broker.PopRequest{
		"at once": {},
		"waiting": {Wait: true, Timeout: 10 * time.Millisecond},
		"pinned":  {Pinned: true, Partition: "leased"},
		"key":     {Delivery: broker.PerKey},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			proxy := pgtest.NewProxy(t, pgtest.New(t, pgtest.Finalized()).URL)
			b := featuretest.Open(t, proxy.URL(), nil).Env.Broker
			request.Queue, request.Group, request.SubscriptionMode, request.LeaseSeconds = "q", "g", "all", 3600

			partitions := []string{"empty", "leased"}
			for _, partition := range partitions {
				push(t, b, request, partition, "1")
				first := request
				first.Pinned, first.AutoAck = false, partition == "empty"
				answer, err := b.Pop(t.Context(), first)
				require.NoError(t, err)
				require.NotNil(t, answer)
				answer.Release()
			}

			proxy.Tap(func(pgtest.Sent) {
				for _, partition := range partitions {
					b.HandleWake(nil, "q", partition)
				}
			})
			answer, err := b.Pop(t.Context(), request)
			require.NoError(t, err)
			require.Nil(t, answer)
		})
	}
}
