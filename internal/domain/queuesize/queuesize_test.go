package queuesize

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{"0": 0, "010": 10, "1.5 KiB": 1536, "500mb": 5e8, "1PiB": MaxLimit} {
		got, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "GiB", "-1", "1G", "1,5GB", "1e9", "0.1", "2PiB", "9999999999TB", "1\n"} {
		_, err := Parse(text)
		require.Error(t, err, text)
	}
}

func TestWrittenSizesReadBack(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		size := (1 + random.Int64N(1<<10)) << random.IntN(40)
		exact, err := Parse(Exact(size))
		require.NoError(t, err)
		require.Equal(t, size, exact)

		rounded, err := Parse(Format(size))
		require.NoError(t, err)
		require.InEpsilon(t, size, rounded, 0.05)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("1.5GiB")
	f.Fuzz(func(t *testing.T, text string) {
		if size, err := Parse(text); err == nil {
			again, err := Parse(Exact(size))
			require.NoError(t, err)
			require.Equal(t, size, again)
		}
	})
}
