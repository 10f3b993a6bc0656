package budget_test

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"waggle/internal/lib/budget"
)

func TestTheSlowestUploadIsEvictedFirst(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var uploads budget.Uploads[int]
		results := map[int]chan error{}
		for size := 1; size <= 8; size++ {
			body, sender := io.Pipe()
			result := make(chan error, 1)
			results[size] = result
			go func() {
				_, err := io.ReadAll(uploads.Track(size, body, func() { _ = sender.Close() }))
				result <- err
			}()
			_, err := sender.Write(make([]byte, size))
			require.NoError(t, err)
			if size == 1 {
				require.NoError(t, sender.Close())
			}
		}
		require.NoError(t, <-results[1])

		all := func(int) bool { return true }
		time.Sleep(time.Second - 1)
		require.False(t, uploads.EvictSlowest(all), "new uploads are safe")

		time.Sleep(time.Nanosecond)
		require.False(t, uploads.EvictSlowest(func(int) bool { return false }))
		for size := 2; size <= 8; size++ {
			require.True(t, uploads.EvictSlowest(all))
			require.ErrorIs(t, <-results[size], budget.ErrEvicted)
		}
		require.False(t, uploads.EvictSlowest(all), "a complete body is safe")
	})
}

func TestAFastUploadIsSafeUntilItStalls(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var uploads budget.Uploads[int]
		body, sender := io.Pipe()
		stop := func() { _ = sender.Close() }
		defer stop()
		go func() { _, _ = io.Copy(io.Discard, uploads.Track(0, body, stop)) }()

		all := func(int) bool { return true }
		for range 30 {
			_, err := sender.Write(make([]byte, 500_000))
			require.NoError(t, err)
			time.Sleep(100 * time.Millisecond)
			require.False(t, uploads.EvictSlowest(all))
		}

		time.Sleep(2 * time.Second)
		require.True(t, uploads.EvictSlowest(all))
	})
}
