package chans

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSignalsAreMerged(t *testing.T) {
	c := make(chan struct{}, 1)
	Signal(c)
	Signal(c)
	require.Len(t, c, 1)
}

func TestTicksEndWithTheirChannelOrTheirLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, done := time.Now(), make(chan struct{})
		time.AfterFunc(3500*time.Millisecond, func() { close(done) })
		for now := range Ticks(done, time.Second) {
			require.Equal(t, time.Second, now.Sub(start))
			break
		}

		require.False(t, IsClosed(done))
		require.Len(t, slices.Collect(Ticks(done, time.Second)), 2)
		require.True(t, IsClosed(done))
	})
}
