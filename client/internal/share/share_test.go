package share

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const trip = 5 * time.Millisecond

type echo struct {
	Sender[string, int, int]
	requests atomic.Int32
}

// call returns the delay that the sender has added.
func (e *echo) call(t *testing.T, key string, item int) time.Duration {
	began := time.Now()
	results, _, err := e.Send(key, []int{item}, func(items []int) ([]int, error) {
		e.requests.Add(1)
		assert.LessOrEqual(t, len(items), maxItems)
		<-time.After(trip)
		return items, nil
	})
	assert.NoError(t, err)
	assert.Equal(t, []int{item}, results)
	return time.Since(began) - trip
}

func TestOnlyOverlappingCallsOfAKeyAreDelayedAndShared(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var e echo
		var calls sync.WaitGroup
		for i := range 100 {
			calls.Go(func() { assert.LessOrEqual(t, e.call(t, "busy", i), interval) })
		}
		for i := range 3 {
			require.Zero(t, e.call(t, "other", i))
		}
		calls.Wait()
		require.EqualValues(t, 3+3, e.requests.Load())

		for i := range maxLone {
			e.call(t, "busy", i)
		}
		require.Zero(t, e.call(t, "busy", 0))
		require.Empty(t, e.lanes)
	})
}
