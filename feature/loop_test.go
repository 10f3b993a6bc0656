package feature_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"waggle/feature"
)

func TestAWakeEndsOnlyASleepThatIsLongerThanTheSlack(t *testing.T) {
	t.Parallel()
	const slack = 10 * time.Millisecond
	for sleep, want := range map[time.Duration]int64{slack: 1, slack + 1: 2} {
		synctest.Test(t, func(t *testing.T) {
			loop := feature.NewLoop("test", time.Second, zap.NewNop())
			loop.Slack = slack
			var steps atomic.Int64
			loop.Wake() // the first step serves this one
			go loop.Run(t.Context(), func(context.Context) (time.Duration, error) {
				steps.Add(1)
				return sleep, nil
			})
			synctest.Wait()
			require.EqualValues(t, 1, steps.Load())

			loop.Wake()
			synctest.Wait()
			require.Equal(t, want, steps.Load())

			time.Sleep(sleep)
			synctest.Wait()
			require.Equal(t, want+1, steps.Load())
		})
	}
}
