package web

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWarningsAreLoggedOncePerInterval(t *testing.T) {
	t.Parallel()
	var log warningLog
	now := time.Now()
	require.True(t, log.due("a", now))
	require.False(t, log.due("a", now.Add(time.Second)))
	require.True(t, log.due("b", now))
	require.True(t, log.due("a", now.Add(warningLogInterval)))
}
