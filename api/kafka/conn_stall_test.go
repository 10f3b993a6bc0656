package kafka

import (
	"io"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAStalledClientIsClosedOnlyWhileMemoryIsScarce(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		client, socket := net.Pipe()
		var scarce atomic.Bool
		result := make(chan error, 1)
		go func() {
			_, err := writeUnlessStalled(socket, make([]byte, 8*stallChunk), scarce.Load)
			result <- err
		}()

		time.Sleep(10*stallTimeout + stallTimeout/4)
		require.Empty(t, result, "no request needs the memory")

		scarce.Store(true)
		for range 5 {
			_, err := io.CopyN(io.Discard, client, stallChunk)
			require.NoError(t, err)
			time.Sleep(stallTimeout / 2)
			require.Empty(t, result, "the client is slow, but has not stalled")
		}

		time.Sleep(stallTimeout)
		require.Len(t, result, 1)
		require.ErrorIs(t, <-result, os.ErrDeadlineExceeded)
	})
}
