package kv

import (
	"math/big"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnIncrementAfterAStepBackKeepsTheRemainingTTL(t *testing.T) {
	t.Parallel()
	now, increment := time.Now(), Operation{Kind: Incr, Delta: big.NewRat(1, 1)}
	for _, written := range []time.Time{now, now.Add(8 * time.Hour)} {
		row := Row{Version: 1, Value: []byte("1"), UpdatedAt: written, ExpiresAt: new(written.Add(time.Minute))}
		next, _ := increment.write(row, now)
		require.Equal(t, time.Minute, next.ExpiresAt.Sub(now))
	}
}
