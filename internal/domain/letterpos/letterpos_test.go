package letterpos

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLetterPositionsRoundTrip(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		at, id := time.UnixMicro(random.Int64N(1<<55)), random.Int64()
		gotAt, gotID, valid := Parse(Format(at, id))
		require.True(t, valid)
		require.Equal(t, at, *gotAt)
		require.Equal(t, id, gotID)
	}
}

func FuzzLetterPosition(f *testing.F) {
	for _, seed := range []string{"", "1_2", "_", "-1_1", "9223372036854775807_1", "1_2_3"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		at, _, valid := Parse(text)
		if valid && text != "" {
			require.True(t, at.Year() >= 1969 && at.Year() < 20_000, "PostgreSQL must accept %v", at)
		}
	})
}
