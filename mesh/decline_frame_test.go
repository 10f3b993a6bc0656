package mesh

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDeclinesSurviveEncodingAndFitAFrame(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	sent := &Frame{Version: 2, Kind: KindInterest, Generation: 7, declines: declines{generation: math.MaxUint64}}
	for range declinesPerFrame {
		sent.declines.keys = append(sent.declines.keys, random.Uint64())
		data := new(encoder).Encode(sent)
		got, err := Decode(data, 2)
		require.NoError(t, err)
		require.Equal(t, sent.declines, got.declines)
		require.LessOrEqual(t, len(data), FrameLimit)

		_, err = Decode(data[:random.IntN(len(data))], 2)
		require.Error(t, err)
	}
}

func TestAPeersDeclinesAreBoundedAndOfOneGeneration(t *testing.T) {
	t.Parallel()
	var d peerDeclines
	for key := range uint64(2 * maxDeclines) {
		d.add(declines{generation: 1, keys: []uint64{key}})
	}
	require.Len(t, d.keys, maxDeclines)

	d.add(declines{generation: 2, keys: []uint64{1}})
	d.add(declines{generation: 1, keys: []uint64{2}})
	require.Equal(t, map[uint64]bool{1: true}, d.keys)
}
