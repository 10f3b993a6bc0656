package compact_test

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/internal/domain/compact"
)

func TestValuesRoundTripAndEveryTruncationFails(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		number := random.Int64() >> random.IntN(64)
		field := bytes.Repeat([]byte{byte(number)}, random.IntN(200))
		id := [16]byte{0: 1, 15: byte(number)}
		encoded := compact.AppendNumber(nil, number)
		encoded = compact.AppendField(encoded, field)
		encoded = append(encoded, id[:]...)

		r := compact.Reader{Rest: encoded}
		require.EqualValues(t, number, r.Number())
		got := r.Field()
		require.Equal(t, field, got)
		require.Equal(t, len(got), cap(got), "appending to a field must not overwrite the next value")
		require.Equal(t, id, r.ID())
		require.NoError(t, r.Err)
		require.Empty(t, r.Rest)

		for size := range len(encoded) {
			r := compact.Reader{Rest: encoded[:size]}
			r.Number()
			r.Field()
			require.Zero(t, r.ID())
			require.Error(t, r.Err)
		}
	}
}

func TestAnImpossibleLengthFails(t *testing.T) {
	t.Parallel()
	for _, encoded := range [][]byte{compact.AppendNumber(nil, int64(math.MaxInt64)), bytes.Repeat([]byte{0xff}, 11)} {
		r := compact.Reader{Rest: encoded}
		require.Empty(t, r.Field())
		require.Error(t, r.Err)
		require.Empty(t, r.Rest)
	}
}
