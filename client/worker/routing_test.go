package worker_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/client"
	"waggle/client/internal/jobrules"
	"waggle/client/worker"
)

// routedCodec stands in for the codec of package task.
type routedCodec struct {
	client.JSONCodec[int]
	routing jobrules.Routing
}

func (routedCodec) RulesFor(*client.Message) jobrules.Rules { return jobrules.Rules{} }

func (c routedCodec) RoutingFor(string) jobrules.Routing { return c.routing }

func TestAQueueWithLimitsLeasesOnlyWhatCanStart(t *testing.T) {
	withJobStub(t, func(t *testing.T, b *jobStub) {
		const fast, slow, slots = 1000, 40, 4
		// deliveriesOf runs fast jobs, which invite a prefetch, and then slow ones.
		deliveriesOf := func(queue string, routing jobrules.Routing, keys []string) int {
			b.mu.Lock()
			firstSlow, acksBefore := b.pushed+fast, len(b.acks)
			b.mu.Unlock()

			b.push(queue, keys...)
			handle := func(_ context.Context, m worker.Message[int]) error {
				if m.Value >= firstSlow {
					<-time.After(5 * time.Second)
				}
				return nil
			}
			handler := worker.HandleWithCodec(routedCodec{routing: routing}, handle)
			stop := b.start(b.config(queue, worker.PerKey, slots), handler)
			<-time.After(time.Hour)
			stop()

			open, _ := b.count(queue)
			require.Zero(t, open)
			return len(b.acks) - acksBefore
		}

		limited := jobrules.Routing{HasLimits: true}
		require.Greater(t, deliveriesOf("free", jobrules.Routing{}, keyless(fast+slow)), fast+slow)
		require.Equal(t, fast+slow, deliveriesOf("limited", limited, keyless(fast+slow)))
		require.Equal(t, fast+slow, deliveriesOf("keyed", limited, slices.Repeat([]string{"a", "b"}, (fast+slow)/2)))
	})
}
