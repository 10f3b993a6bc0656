package sequence

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAStoredHistoryRecognizesItsLastFiveBatches(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var h History
	require.EqualValues(t, -1, h.Last())

	var sent []Batch
	next := int32(math.MaxInt32 - 2000)
	for offset := range int64(100) {
		batch := Batch{Epoch: 3, Sequence: next, Count: 1 + random.Int32N(100)}
		require.Equal(t, New, h.Judge(batch).Outcome)
		h.Add(batch, Verdict{Outcome: Stored, At: offset})
		sent = append(sent, batch)

		h = Decode(h.Encode(), 3)
		next = (h.Last() + 1) & math.MaxInt32
		for i, earlier := range sent {
			want := Verdict{Outcome: OutOfOrder}
			if i >= len(sent)-5 {
				want = Verdict{Outcome: Stored, At: int64(i)}
			}
			require.Equal(t, want, h.Judge(earlier))
		}
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(make([]byte, 100))
	f.Fuzz(func(t *testing.T, encoded []byte) {
		h := Decode(encoded, 1)
		require.Equal(t, h, Decode(h.Encode(), 1))
	})
}
