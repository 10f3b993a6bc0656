package steporder

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func callHandler(handler func()) { handler() }

func TestRootNamesOnlyItsOwnGoroutine(t *testing.T) {
	t.Parallel()
	require.Nil(t, FindRoot(callHandler))

	callHandler(func() {
		root := FindRoot(callHandler)
		require.NotNil(t, root)
		require.Equal(t, Current(), root.Current())

		other := make(chan [2]Goroutine)
		go func() { other <- [2]Goroutine{Current(), root.Current()} }()
		names := <-other
		require.Equal(t, names[0], names[1])

		root.goroutine = "cached"
		require.Equal(t, root.goroutine, root.Current())
	})
}
