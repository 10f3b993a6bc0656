package bench

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// slowConsumer receives one message a second until it has none left.
type slowConsumer struct{ left int64 }

func (c *slowConsumer) next(ctx context.Context) ([]byte, error) {
	if !sleepUntil(ctx, time.Now().Add(time.Second)) || c.left == 0 {
		return nil, ctx.Err()
	}
	c.left--
	return []byte("message"), nil
}

func (*slowConsumer) close() {}

func TestConsumersContinueWhileTheyMakeProgress(t *testing.T) {
	const grace = 20 * time.Second

	for name, row := range map[string]struct {
		pushed, available int64
		complete          bool
		within            time.Duration
	}{
		"a backlog is consumed":     {pushed: 100, available: 100, complete: true, within: 2 * time.Minute},
		"a loss ends the wait":      {pushed: 100, available: 10, within: 3 * grace},
		"a trickle ends eventually": {pushed: 10_000, available: 10_000, within: maxOvertime + 2*grace},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var wanted, consumed atomic.Int64
				wanted.Store(row.pushed)
				load := &drainLoad{
					consumers: 1, audit: newAudit("unused", 1, 1), wanted: &wanted, consumed: &consumed,
					ackPopper: func(string, time.Time) ackPopper { return &slowConsumer{left: row.available} },
				}

				begin := time.Now()
				load.run(t.Context(), span{begin, begin.Add(time.Second)}, grace)()

				require.Equal(t, row.complete, consumed.Load() == row.pushed, "consumed %d", consumed.Load())
				require.Less(t, time.Since(begin), row.within)
			})
		})
	}
}

func TestARequestWithoutAResponseCountsAsFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watch := stallWatch{end: time.Now(), grace: time.Minute, consumed: func() int64 { return 0 }}
		hang := func(ctx context.Context, _ *counter) { <-ctx.Done() }
		require.ErrorIs(t, watch.gather(t.Context(), 1, hang)().failure, errStalled)

		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		require.Zero(t, watch.gather(interrupted, 1, hang)().failed)
		require.Zero(t, watch.gather(t.Context(), 1, func(context.Context, *counter) {})().failed)
	})
}
