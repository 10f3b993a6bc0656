package kafka

import (
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRefusalsAreLoggedAtABoundedRate(t *testing.T) {
	t.Parallel()
	var recent recentRefusals
	now := time.Now()
	for i := range maxRefusalsLogged + 1 {
		refused := refusal{clientID: strconv.Itoa(i)}
		require.Equal(t, i < maxRefusalsLogged, recent.admit(refused, now))
		require.False(t, recent.admit(refused, now))
	}
	require.True(t, recent.admit(refusal{clientID: "0"}, now.Add(logEvery)))
}
